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
