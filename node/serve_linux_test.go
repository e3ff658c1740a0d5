package node_test

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/h2c" //nolint:staticcheck // deprecated, but services use it

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A load balancer without health checks connects until it is refused, and cannot repeat a write that it has sent. So a stopping
// node must refuse connections while it still has the time to answer those that it has.
func TestServeAnswersEveryConnectionAtAStop(t *testing.T) {
	t.Parallel()

	const clients = 8

	var (
		answered atomic.Int64
		refused  = make(chan struct{})
		refuse   = sync.OnceFunc(func() { close(refused) })
		waiting  atomic.Bool
		requests sync.WaitGroup
	)

	server := &http.Server{Addr: fleettest.Addr(t), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			waiting.Store(true)
			<-refused
		}

		io.Copy(w, r.Body)
	})}

	c := testcluster.NewLoopback(t)
	n := c.LaunchWith(node.Config{Shards: 1, Kinds: []node.Kind{counterKind()}}, testcluster.NodeOptions{Server: server})
	c.WaitReady(n)

	write := func(path string) (accepted bool) {
		_, err := fleet.Post(t.Context(), n.HTTPClient(), "http://"+server.Addr+path, "write")
		if err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a request was neither answered nor refused: %v", err)
		}

		return err == nil
	}

	requests.Go(func() { write("/slow") })

	for range clients {
		requests.Go(func() {
			for write("/") {
				answered.Add(1)
			}

			refuse()
		})
	}

	c.Await("the clients are busy", func() bool { return waiting.Load() && answered.Load() > clients })
	c.MustStop(n)
	requests.Wait()
}

// An orchestrator may send SIGTERM just before its balancer stops connecting, and not every balancer retries.
func TestBusyServerAcceptsForAMomentAfterAStop(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{})
		server := &http.Server{Addr: c.Host("n").IP() + ":80", Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			time.Sleep(time.Second)
		})}

		n := c.LaunchWith(node.Config{Name: "n", Shards: 1, Kinds: []node.Kind{counterKind()}}, testcluster.NodeOptions{Server: server})
		c.WaitReady(n)

		go n.Request(t.Context(), http.MethodGet, server.Addr, "")

		c.Advance(time.Second / 4)
		n.Terminate()
		c.Advance(time.Second / 4)

		_, err := n.Request(t.Context(), http.MethodGet, server.Addr, "")
		fleettest.Must(t, errors.Join(err, c.WaitExit(n)))
	})
}

// The server no longer knows a connection that h2c.NewHandler has taken over, so only a response can ask its client to leave.
func TestStopFailsNoRequestBehindH2CHandler(t *testing.T) {
	t.Parallel()

	var answered atomic.Int64

	slow := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(20 * time.Millisecond) })
	server := &http.Server{Addr: fleettest.Addr(t), Handler: h2c.NewHandler(slow, &http2.Server{})} //nolint:staticcheck // see the import

	c := testcluster.NewLoopback(t)
	n := c.LaunchWith(node.Config{Shards: 1, Kinds: []node.Kind{counterKind()}}, testcluster.NodeOptions{Server: server})
	c.WaitReady(n)

	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)

	failed := make(chan error)

	go func() {
		for ; ; answered.Add(1) {
			if _, err := fleet.Post(t.Context(), &http.Client{Transport: transport}, "http://"+server.Addr, "write"); err != nil {
				failed <- err

				return
			}
		}
	}()

	c.Await("the client is busy", func() bool { return answered.Load() > 0 })
	c.MustStop(n)

	if err := <-failed; !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a request was neither answered nor refused: %v", err)
	}
}

// A WebSocket's handler may leave the connection to other goroutines, which the resources gate must not take for a leak.
func TestHijackedConnectionCountsAfterItsHandler(t *testing.T) {
	t.Parallel()

	type upgrade struct {
		conn     io.WriteCloser
		returned <-chan struct{}
	}

	upgraded := make(chan upgrade, 1)
	server := &http.Server{Addr: fleettest.Addr(t), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			upgraded <- upgrade{conn, r.Context().Done()}

			io.WriteString(conn, "HTTP/1.1 204 No Content\r\n\r\n")
		}
	})}

	c := testcluster.NewLoopback(t)
	n := c.LaunchWith(node.Config{Shards: 1, Kinds: []node.Kind{counterKind()}}, testcluster.NodeOptions{Server: server})
	c.WaitReady(n)

	_, err := n.Request(t.Context(), http.MethodGet, server.Addr, "")
	fleettest.Must(t, err)

	u := <-upgraded
	<-u.returned

	c.Await("the connection counts", func() bool { return node.Connections(n.Node) == 1 })
	fleettest.Must(t, u.conn.Close())
	c.Await("it no longer counts", func() bool { return node.Connections(n.Node) == 0 })
}
