//go:build e2e

package traffic_test

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/stream"
)

// A node can make 10 reports a second, because each takes one of its database connections.
const (
	reportConnections = 2
	reportTime        = 200 * time.Millisecond
	reportPatience    = 2 * time.Second
)

const (
	healthPath = "/status/ready" // not among the default local paths
	token      = "Bearer billing"
)

type (
	none  = struct{}
	count struct{ Items int64 }
	cart  struct {
		Items   int64
		Changes node.EventLog[count]
	}
)

var (
	carts   = schema.MustDefine[cart]("cart", 1)
	changes = node.DeclareStream[count](carts, "changes")
	read    = node.DeclareQuery[none, count](carts, "read")
)

// A shop is one node of the service under test. Its releases differ in their features and in the names of their assets.
type shop struct {
	node          *node.Node
	release, addr string
	connections   chan none
	add           func(ctx context.Context, key string, amount int64) (count, error)
}

type route func(http.ResponseWriter, *http.Request) error

func fill(t *node.Turn, c *cart, amount int64) (count, error) {
	for range amount {
		c.Items++

		if err := changes.Append(t, c, count{c.Items}); err != nil {
			return count{}, err
		}
	}

	return count{c.Items}, nil
}

func runShop() error {
	cfg, err := node.LoadConfig(os.Args[1:], nil, os.Stderr)
	if err != nil {
		return err
	}

	s := &shop{release: os.Getenv("RELEASE"), addr: os.Getenv("HTTP_ADDR"), connections: make(chan none, reportConnections)}
	cfg.App, cfg.Release = "shop", s.release
	cfg.Kinds = s.kinds(node.Pure(),
		changes.In(func(c *cart) *node.EventLog[count] { return &c.Changes }, node.Retention{Count: 100}),
		read.On(func(_ *node.Turn, c *cart, _ none) (count, error) { return count{c.Items}, nil }))

	ctx, stop := node.Signals(context.Background())
	defer stop()

	s.node, err = node.New(cfg)
	if err != nil {
		return err
	}

	server := &http.Server{Addr: s.addr, Handler: s.routes()}
	withH2C(server)

	return s.node.Serve(ctx, server)
}

func (s *shop) routes() http.Handler {
	mux := http.NewServeMux()
	routes := map[string]route{
		"GET /{$}":              s.page,
		"GET /assets/{name}":    s.asset,
		"GET /coupons/{code}":   func(w http.ResponseWriter, r *http.Request) error { http.NotFound(w, r); return nil },
		"POST /cart":            s.addItem,
		"GET /cart":             s.readCart,
		"GET /cart/socket":      s.socket,
		"GET /cart/events":      s.events,
		"POST /upload":          s.upload,
		"GET /report":           s.report,
		"GET " + healthPath:     s.health,
		"POST " + twoWay.path(): served(grpcHandler(s.addItems)),
	}

	s.addFeatureRoutes(routes)

	for pattern, handler := range routes {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Release", s.release)
			w.Header().Set("Served-By", s.addr)
			w.Header().Set("Accepted-By", fmt.Sprint(r.Context().Value(http.LocalAddrContextKey)))

			if err := handler(w, r); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			}
		})
	}

	return mux
}

func served(h http.Handler) route {
	return func(w http.ResponseWriter, r *http.Request) error {
		h.ServeHTTP(w, r)

		return nil
	}
}

// assetPath returns a path that only one release serves.
func assetPath(name, release string) string {
	return fmt.Sprintf("/assets/%s-%.4x.js", name, sha256.Sum256([]byte(release)))
}

// page starts a session, and lists the assets: one that a browser loads at once, and one that it loads later.
func (s *shop) page(w http.ResponseWriter, r *http.Request) error {
	if sessionOf(r) == "" {
		http.SetCookie(w, &http.Cookie{Name: "session", Value: rand.Text()})
	}

	fmt.Fprintln(w, assetPath("main", s.release), assetPath("checkout", s.release))

	return nil
}

func sessionOf(r *http.Request) string {
	if c, err := r.Cookie("session"); err == nil {
		return c.Value
	}

	return ""
}

func (s *shop) asset(w http.ResponseWriter, r *http.Request) error {
	if r.URL.Path == assetPath("main", s.release) || r.URL.Path == assetPath("checkout", s.release) {
		w.Header().Set("Content-Type", "text/javascript")
		io.WriteString(w, s.release)
	} else {
		http.NotFound(w, r)
	}

	return nil
}

func (s *shop) addItem(w http.ResponseWriter, r *http.Request) error {
	amount, _ := strconv.ParseInt(r.URL.Query().Get("amount"), 10, 64)

	return respond(w)(s.add(r.Context(), sessionOf(r), amount))
}

func (s *shop) readCart(w http.ResponseWriter, r *http.Request) error {
	return respond(w)(read.Call(r.Context(), s.node, sessionOf(r), none{}))
}

// respond returns a function that writes the result of a call.
func respond(w http.ResponseWriter) func(count, error) error {
	return func(c count, err error) error {
		if err == nil {
			fmt.Fprint(w, c.Items)
		}

		return err
	}
}

// addItems is the gRPC method. It adds an item to the cart that each message names.
func (s *shop) addItems(ctx context.Context, c *callee) error {
	for {
		key, err := c.receive()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}

		total, err := s.add(ctx, string(key), 0)
		if err != nil {
			return err
		}

		c.say(strconv.FormatInt(total.Items, 10))
	}
}

func (s *shop) socket(w http.ResponseWriter, r *http.Request) error {
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return nil // Accept has responded
	}
	defer conn.Close(websocket.StatusServiceRestart, "")

	ctx := conn.CloseRead(r.Context())

	for item, err := range changes.Follow(ctx, s.node, sessionOf(r), stream.Cursor(r.FormValue("after"))) {
		if err != nil || wsjson.Write(ctx, conn, item) != nil {
			break
		}
	}

	return nil
}

func (s *shop) events(w http.ResponseWriter, r *http.Request) error {
	w.Header().Set("Content-Type", "text/event-stream")
	w.(http.Flusher).Flush()

	for item, err := range changes.Follow(r.Context(), s.node, sessionOf(r), stream.Cursor(r.Header.Get("Last-Event-Id"))) {
		if err != nil {
			break
		}

		fmt.Fprintf(w, "id: %s\ndata: %d\n\n", item.Cursor, item.Event.Items)
		w.(http.Flusher).Flush()
	}

	return nil
}

func (s *shop) upload(w http.ResponseWriter, r *http.Request) error {
	sum := crc32.NewIEEE()
	if _, err := io.Copy(sum, r.Body); err != nil {
		return err
	}

	w.Header().Set("Checksum", fmt.Sprint(sum.Sum32()))

	return s.addItem(w, r)
}

func (s *shop) report(w http.ResponseWriter, r *http.Request) error {
	if r.Header.Get("Authorization") != token {
		return errors.New("the token is missing")
	}

	select {
	case s.connections <- none{}:
		time.Sleep(reportTime)
		<-s.connections
		io.WriteString(w, "report")

		return nil
	case <-time.After(reportPatience):
		return errors.New("no database connection is free")
	}
}

// health repeats the readiness of the node.
func (s *shop) health(_ http.ResponseWriter, r *http.Request) error {
	_, err := fleet.Get(r.Context(), http.DefaultClient, "http://"+s.node.Addrs().Ops+"/readyz")

	return err
}
