//go:build e2e && linux

package overload_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const callers = 32

// A world is a cluster, and the writes that it has acknowledged.
type world struct {
	t          testing.TB
	fleet      *fleettest.Fleet
	client     *http.Client
	mirrored   bool
	limitMiB   int           // of every node
	env, flags []string      // of every node
	nodes      []*fleet.Node // the running nodes
	writes     []int         // the number of acknowledged writes to each order
}

// newWorld forms a cluster whose timeouts allow for a busy machine.
func newWorld(tb testing.TB, nodes int) *world {
	tb.Helper()

	w := emptyWorld(tb, nodes)
	w.flags = []string{"--shards=64", "--fence-after=10m", "--drain-timeout=3m", "--balance-after=1h", fmt.Sprint("--checkpoint=", !w.mirrored)}
	w.form()

	return w
}

// emptyWorld returns a world whose nodes have not started.
func emptyWorld(tb testing.TB, nodes int) *world {
	tb.Helper()

	w := &world{t: tb, fleet: fleettest.New(tb), mirrored: nodes > 1, limitMiB: defaultLimitMiB}
	w.client = &http.Client{Timeout: fleettest.Timeout, Transport: &http.Transport{MaxIdleConnsPerHost: callers}}

	for i := range nodes {
		w.nodes = append(w.nodes, w.fleet.NewNode(fmt.Sprint("n", i)))
	}

	return w
}

func (w *world) form() {
	for _, n := range w.nodes {
		w.start(n, firstRelease, "--expect", fmt.Sprint(len(w.nodes)))
	}

	w.awaitReady()
}

// start starts a node, with GOMEMLIMIT set as a node in a container derives it.
func (w *world) start(n *fleet.Node, release string, flags ...string) {
	var seeds []string

	for _, other := range w.nodes {
		if other != n {
			seeds = append(seeds, other.Addrs.Gossip)
		}
	}

	env := []string{
		fmt.Sprintf("GOMEMLIMIT=%dMiB", w.limitMiB*9/10), releaseVariable + "=" + release, fmt.Sprint(mirrorsVariable, "=", w.mirrored),
	}
	flags = append(flags, "--join="+strings.Join(seeds, ","))

	fleettest.Must(w.t, n.Start(fleettest.Self(append(env, w.env...), append(flags, w.flags...)...)))
	confine(w.t, n.Process, w.limitMiB)
}

func (w *world) awaitReady() {
	for _, n := range w.nodes {
		fleettest.Eventually(w.t, n.Name+" is ready", func() error { return n.Probe(w.t.Context(), "/readyz") })
	}
}

func (w *world) stop(n *fleet.Node) {
	fleettest.Must(w.t, fleet.Stop(fleettest.Context(w.t, 4*time.Minute), n))
}

// deploy starts nodes of the checking release, and then stops the others one by one.
func (w *world) deploy(nodes int) {
	old := len(w.nodes)

	for i := range nodes {
		n := w.fleet.NewNode(fmt.Sprint("new", i))
		w.start(n, checkingRelease)
		w.nodes = append(w.nodes, n)
	}

	w.awaitReady()

	for range old {
		w.stop(w.nodes[0])
		w.nodes = w.nodes[1:]
	}
}

// awaitPressure waits until the status reports memory pressure. It keeps creating orders, because packing may relieve a node
// that has refused some.
func (w *world) awaitPressure(of shape) {
	fleettest.Eventually(w.t, "the status names the pressure", func() error {
		w.spread(callers, len(w.writes), func(i int) bool { return w.writes[i] > 0 || write(w, i, "fill", of) })

		s, err := w.nodes[0].Admin.Status(w.t.Context())
		if err == nil && !strings.Contains(fmt.Sprint(s.Reasons), "low on memory") {
			err = fmt.Errorf("its reasons are %q", s.Reasons)
		}

		return err
	})
}

func (w *world) awaitMirrors() {
	fleettest.Eventually(w.t, "every shard has a mirror", func() error {
		owners, err := w.nodes[0].Admin.Owners(w.t.Context(), admin.OwnerFilter{})
		for _, o := range owners {
			if o.Mirror == "" {
				return fmt.Errorf("shard %d has none", o.Shard)
			}
		}

		return err
	})
}

// post makes one call to process i of a kind. An error includes the response.
func post[M any](w *world, kind string, i int, name, id string, message M) (int, error) {
	body, _ := json.Marshal(message)
	url := fmt.Sprintf("http://%s/v1/call/%s/%d/%s", w.nodes[i%len(w.nodes)].Addrs.Gateway, kind, i, name)

	r, err := fleet.Post(w.t.Context(), w.client, url, string(body), "Segue-Request-Id", id)
	if err != nil {
		return 0, fmt.Errorf("%w: %s", err, r.Body)
	}

	var reply map[string]int

	err = json.Unmarshal(r.Body, &reply)

	return reply["N"], err
}

// retry repeats a call until it succeeds. Any goroutine may use it.
func (w *world) retry(call func() error) {
	for began := time.Now(); !w.t.Failed(); time.Sleep(100 * time.Millisecond) {
		if err := call(); err == nil {
			return
		} else if time.Since(began) > fleettest.Timeout {
			w.t.Error(err)
		}
	}
}

// write changes an order once, unless the call is refused for lack of memory.
func write[M any](w *world, i int, name string, message M) (accepted bool) {
	id := rand.Text()

	w.retry(func() error {
		n, err := post(w, "order", i, name, id, message)
		if err == nil {
			w.writes[i], accepted = n, true
		} else if strings.Contains(err.Error(), "memory_limit") {
			return nil
		}

		return err
	})

	return accepted
}

// spread calls f for the numbers below count, on several goroutines. Each ends when f returns false.
func (w *world) spread(goroutines, count int, f func(i int) bool) {
	var group sync.WaitGroup

	for first := range goroutines {
		group.Go(func() {
			for i := first; i < count && !w.t.Failed() && f(i); {
				i += goroutines
			}
		})
	}

	group.Wait()

	if w.t.Failed() {
		w.t.FailNow()
	}
}

// create creates up to most orders. Each caller stops at its first refusal.
func (w *world) create(most int, s shape) {
	w.writes = make([]int, most)
	w.spread(callers, most, func(i int) bool { return write(w, i, "fill", s) })
}

// readAll reads the orders, and requires that each has every acknowledged write.
func (w *world) readAll() {
	w.spread(callers, len(w.writes), func(i int) bool {
		if w.writes[i] > 0 {
			w.retry(func() error {
				got, err := post(w, "order", i, "count", "", struct{}{})
				if err == nil && got < w.writes[i] {
					w.t.Errorf("order %d has %d writes, want %d", i, got, w.writes[i])
				}

				return err
			})
		}

		return true
	})
}
