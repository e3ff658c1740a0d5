package live

import (
	_ "embed"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/internal/calls/gateway"
)

var (
	//go:embed segue.js
	moduleSource string
	//go:embed segue.d.ts
	moduleTypes string
)

// A Handler serves "socket", "segue.js" and "segue.d.ts" under any path prefix.
type Handler struct {
	cfg       Config
	node      *gateway.Gateway
	log       *slog.Logger
	endpoints map[string]*endpoint // by each of their names
	versions  string               // of the endpoints, as the query of a URL
	module    string
	hello     []byte // the first event of each socket

	notices        notices
	sockets        atomic.Int64
	countFollowers func(delta float64)
}

// New returns a handler for the processes of a node's cluster. Serve it with [node.Node.Serve] or [node.Main],
// so that pages move to another node when this one stops.
func New(n *node.Node, cfg Config) (*Handler, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("live: %w", err)
	}

	g, versions := n.Inner(wire.Inside{}), url.Values{}
	h := &Handler{cfg: cfg, node: g, log: g.Router.Log, endpoints: map[string]*endpoint{}, countFollowers: g.CountFollowers("live")}

	for _, exposed := range cfg.Expose {
		e := exposed.definition()
		if err := e.resolve(g.Names); err != nil {
			return nil, fmt.Errorf("live: %w", err)
		}

		for _, name := range e.names() {
			if h.endpoints[name] != nil {
				return nil, fmt.Errorf("live: Config.Expose lists %s twice", name)
			}

			h.endpoints[name] = &e
			versions.Set(name, e.versions())
		}
	}

	h.notices.of = map[<-chan struct{}]*notice{}
	h.versions = versions.Encode()
	h.module = strings.Replace(moduleSource, `"{{versions}}"`, strconv.Quote(h.versions), 1)
	h.hello = helloOf(g.Router.Host.Release, cfg.MaxFrameBytes)

	return h, nil
}

// MustNew is like [New], but panics if the configuration is invalid.
func MustNew(n *node.Node, cfg Config) *Handler {
	h, err := New(n, cfg)
	if err != nil {
		panic(err)
	}

	return h
}

// Module returns the URL of the JavaScript module, relative to the handler, with this release's schema versions as
// its query. A page that imports it gets these versions even if a node of another release serves the module.
func (h *Handler) Module() string { return "segue.js?" + h.versions }

// ServeHTTP implements [http.Handler].
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch name := path.Base(r.URL.Path); {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "use GET", http.StatusMethodNotAllowed)
	case name == "socket":
		h.serveSocket(w, r)
	case name == "segue.js":
		h.serveFile(w, r, "text/javascript", h.module)
	case name == "segue.d.ts":
		h.serveFile(w, r, "text/plain", moduleTypes)
	default:
		http.NotFound(w, r)
	}
}

func (h *Handler) listsOrigin(r *http.Request) bool {
	return slices.Contains(h.cfg.Origins, r.Header.Get("Origin"))
}

func (h *Handler) serveFile(w http.ResponseWriter, r *http.Request, mediaType, text string) {
	if h.listsOrigin(r) {
		w.Header().Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
		w.Header().Set("Access-Control-Allow-Credentials", "true")
	}

	w.Header().Set("Content-Type", mediaType+"; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store") // the module has the versions of one release
	_, _ = io.WriteString(w, text)              // fails only if the client has gone
}

func (h *Handler) serveSocket(w http.ResponseWriter, r *http.Request) {
	open := h.sockets.Add(1)
	defer h.sockets.Add(-1)

	if open > int64(h.cfg.MaxSockets) || h.node.AdmitFollower() != nil {
		w.Header().Set("Connection", "close")
		http.Error(w, "this node has no capacity for another socket; retry later", http.StatusServiceUnavailable)

		return
	}

	// Unless the origin is listed, the library requires that it has the request's host.
	conn, err := websocket.Accept(w, r, &websocket.AcceptOptions{
		Subprotocols: []string{protocol}, InsecureSkipVerify: h.listsOrigin(r),
	})
	if err != nil {
		h.log.DebugContext(r.Context(), "refused a WebSocket", "err", err)

		return
	}

	newSocket(h, r, conn).serve(r.Context())
}
