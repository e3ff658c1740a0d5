//go:build scenarios

package rollout_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const (
	oldRelease = "1.0.0"
	newRelease = "1.0.1"
	clients    = 100
	settleTime = 8 * time.Second // exceeds the time that a connection gets to close
)

type counter struct{ N int64 }

// routes returns a handler whose responses name the release.
func routes(release string) http.Handler {
	mux := http.NewServeMux()

	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, release) })
	mux.HandleFunc("/node", func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, r.Context().Value(http.ServerContextKey).(*http.Server).Addr)
	})
	mux.HandleFunc("GET /assets/{name}", func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("name") == release+".js" {
			w.Header().Set("Content-Type", "text/javascript")
			io.WriteString(w, release)
		} else {
			http.Error(w, release, http.StatusNotFound)
		}
	})
	mux.HandleFunc("/slow", func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(time.Second)
		io.WriteString(w, release)
	})
	mux.HandleFunc("/events", func(w http.ResponseWriter, r *http.Request) {
		http.NewResponseController(w).SetWriteDeadline(time.Time{})

		for ; r.Context().Err() == nil; time.Sleep(time.Second) {
			fmt.Fprintln(w, release)
			w.(http.Flusher).Flush()
		}
	})
	mux.HandleFunc("/socket/{manner}", func(w http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		defer conn.Close(websocket.StatusServiceRestart, "")

		ctx := conn.CloseRead(r.Context())
		conn.Write(ctx, websocket.MessageText, []byte(release))

		var stopping <-chan struct{}
		if r.PathValue("manner") == "attentive" {
			stopping = node.Stopping(ctx)
		}

		select {
		case <-stopping:
		case <-ctx.Done():
		}
	})

	return mux
}

// A site is a simulated cluster that begins with three nodes of the old release.
type site struct {
	*testcluster.Cluster

	t   *testing.T
	old []*testcluster.Node
}

func simulate(t *testing.T, test func(*site), changes ...change) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		s := &site{Cluster: testcluster.New(t, testcluster.Config{Latency: time.Millisecond}), t: t}
		withoutTraffic := func(cfg *node.Config, _ *http.Server) { cfg.Rollout.Traffic = false }

		for range 3 {
			s.old = append(s.old, s.start(oldRelease, append(changes, withoutTraffic)...))
		}

		test(s)
	})
}

// A change adapts the settings and the server of a node.
type change = func(*node.Config, *http.Server)

// route adds a route to a node's server.
func route(pattern string, h http.HandlerFunc) change {
	return func(_ *node.Config, server *http.Server) { server.Handler.(*http.ServeMux).Handle(pattern, h) }
}

// start launches a node, and waits until it is ready.
func (s *site) start(release string, changes ...change) *testcluster.Node {
	n := s.launch(release, changes...)
	s.WaitReady(n)

	return n
}

func (s *site) launch(release string, changes ...change) *testcluster.Node {
	get := node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (counter, error) { return *c, nil })
	cfg := node.Config{
		Name: fmt.Sprint("n", len(s.Nodes())), Release: release, Rollout: node.RolloutPolicy{Traffic: true},
		Kinds: []node.Kind{node.NewKind(schema.MustDefine[counter]("counter", 1), get)},
	}
	server := &http.Server{Addr: s.Host(cfg.Name).IP() + ":80", Handler: routes(release), ReadTimeout: 2 * time.Second, WriteTimeout: 2 * time.Second}

	for _, change := range changes {
		change(&cfg, server)
	}

	return s.LaunchWith(cfg, testcluster.NodeOptions{Server: server})
}

func target(n *testcluster.Node, path string) string {
	ip, _, _ := strings.Cut(n.Addr(), ":")

	return ip + ":80" + path
}

// settle requires that an operator's command has succeeded, and waits for its effects.
func (s *site) settle(_ admin.Rollout, err error) {
	s.t.Helper()
	fleettest.Must(s.t, err)
	s.Advance(settleTime)
}

func (s *site) rollOut(stages ...int) {
	s.t.Helper()
	s.settle(s.old[0].Admin().StartRollout(s.t.Context(),
		admin.StartRequest{To: newRelease, Stages: stages, StageMS: admin.StageHold, BakeMS: time.Hour.Milliseconds()}))
}

func (s *site) resume() {
	s.t.Helper()
	s.settle(s.old[0].Admin().ResumeRollout(s.t.Context(), 1, admin.ResumeRequest{}))
}

func (s *site) abort() {
	s.t.Helper()
	s.settle(s.old[0].Admin().AbortRollout(s.t.Context(), 1, admin.AbortRequest{}))
}

func addressOf(client int) string { return fmt.Sprint("192.0.2.", client) }

// served returns the clients whose requests through a node reach the new release. Every request must succeed.
func (s *site) served(n *testcluster.Node) (onNew []int) {
	s.t.Helper()

	for client := range clients {
		if s.get(n, "/", client) == newRelease {
			onNew = append(onNew, client)
		}
	}

	return onNew
}

func (s *site) get(n *testcluster.Node, path string, client int) (release string) {
	resp, err := n.Request(s.t.Context(), http.MethodGet, target(n, path), "", "X-Forwarded-For", addressOf(client))
	if err != nil || resp.Status != http.StatusOK {
		s.t.Errorf("%s answered %+v, %v", n.Name(), resp, err)
	}

	return resp.Body
}

// An audience keeps one connection open for each client.
type audience struct {
	mu      sync.Mutex
	history [clients][]string // the release of each connection
	unclean int               // sockets that ended without the handler's close frame
}

func (s *site) connect(n *testcluster.Node, path string) *audience {
	a := &audience{}
	ctx := s.t.Context()

	listen := a.readSocket
	if path == "/events" {
		listen = a.readEvents
	}

	for client := range clients {
		go func() {
			for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
				listen(ctx, n.HTTPClient(), "http://"+target(n, path), client)
			}
		}()
	}

	s.Advance(time.Second)

	return a
}

func (a *audience) locked(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()

	f()
}

func (a *audience) readSocket(ctx context.Context, via *http.Client, url string, client int) {
	conn, _, err := websocket.Dial(ctx, url, &websocket.DialOptions{HTTPClient: via, HTTPHeader: http.Header{"X-Forwarded-For": {addressOf(client)}}})
	if err != nil {
		return
	}
	defer conn.CloseNow()

	_, release, _ := conn.Read(ctx)
	a.locked(func() { a.history[client] = append(a.history[client], string(release)) })

	if _, _, err := conn.Read(ctx); websocket.CloseStatus(err) != websocket.StatusServiceRestart {
		a.locked(func() { a.unclean++ })
	}
}

func (a *audience) readEvents(ctx context.Context, via *http.Client, url string, client int) {
	r, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	r.Header = http.Header{"X-Forwarded-For": {addressOf(client)}, "Accept": {"text/event-stream"}}

	resp, err := via.Do(r)
	if err != nil {
		return
	}
	defer resp.Body.Close()

	release, _ := bufio.NewReader(resp.Body).ReadString('\n')
	a.locked(func() { a.history[client] = append(a.history[client], strings.TrimSpace(release)) })
	io.Copy(io.Discard, resp.Body)
}
