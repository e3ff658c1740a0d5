//go:build e2e && linux

package overload_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/ports"
)

// An ordinary world has one node of the shops, with or without the governor of CPU and memory.
type ordinary struct {
	*world

	routes string
	length time.Duration // of a load

	mu     sync.Mutex // guards the fields below
	took   []time.Duration
	failed []error
}

func newOrdinary(tb testing.TB, governed bool, length time.Duration, flags ...string) *ordinary {
	tb.Helper()

	addrs, err := ports.Free(1)
	fleettest.Must(tb, err)

	o := &ordinary{world: emptyWorld(tb, 1), routes: addrs[0], length: length}
	o.client.Transport = &http.Transport{MaxIdleConnsPerHost: 1000}
	o.env = []string{"HTTP_ADDR=" + o.routes, "GOMAXPROCS=2", fmt.Sprint(unlimitedVariable, "=", !governed)}
	o.flags = append(flags, "--production", "--durability=async", "--shards=8", fmt.Sprint("--no-cpu-admission=", !governed))
	o.form()
	o.create(100, shape{}) // the first write to a shard waits for Raft

	return o
}

func timed[M sale | revision](o *ordinary, key int, name string, message M) {
	began := time.Now()
	_, err := post(o.world, "shop", key, name, "", message)

	o.mu.Lock()
	defer o.mu.Unlock()

	o.took = append(o.took, time.Since(began))
	if err != nil {
		o.failed = append(o.failed, err)
	}
}

// sell starts a group of sales at each interval, whether or not earlier ones have ended.
func (o *ordinary) sell(group int, interval time.Duration, m sale) {
	var calls sync.WaitGroup
	defer calls.Wait()

	began := time.Now()

	for i := range group * int(o.length/interval) {
		time.Sleep(time.Until(began.Add(time.Duration(i/group) * interval)))
		calls.Go(func() { timed(o, i, "sell", m) })
	}
}

// sellBeside makes 200 sales a second while 24 clients repeat a request.
func (o *ordinary) sellBeside(m sale, request func(client int) error) {
	var clients sync.WaitGroup
	defer clients.Wait()

	ctx, cancel := context.WithCancel(o.t.Context())
	defer cancel()

	for i := range 24 {
		clients.Go(func() {
			for ctx.Err() == nil {
				if err := request(i); err != nil {
					o.t.Error(err)
					cancel()
				}
			}
		})
	}

	o.sell(1, 5*time.Millisecond, m)
}

func (o *ordinary) login(int) error {
	_, err := fleet.Post(o.t.Context(), o.client, fmt.Sprintf("http://%s/login/%d", o.routes, 3*roundsPerJob()), "")

	return err
}

func (o *ordinary) crunch(key int) error {
	_, err := post(o.world, "cruncher", key, "crunch", "", job{Rounds: 3 * roundsPerJob(), Until: time.Now().Add(time.Hour)})

	return err
}

// revise lets one history grow by a MiB at a time, and halves it whenever it has reached the given size.
func (o *ordinary) revise(mib int) {
	const perMiB = 16

	for range 2 * mib {
		timed(o, -1, "revise", revision{Add: perMiB, Most: mib * perMiB})
	}
}

// run returns the median time of a load's calls, all of which must succeed.
func (o *ordinary) run(load func(*ordinary)) time.Duration {
	o.took, o.failed = nil, nil
	load(o)

	if len(o.failed) > 0 {
		o.t.Errorf("with %q, %d of %d calls failed, the first with: %v", o.flags, len(o.failed), len(o.took), o.failed[0])
	}

	slices.Sort(o.took)

	return o.took[len(o.took)/2]
}

var ordinaryLoads = []struct {
	name string
	run  func(*ordinary)
}{
	{"waits beside routes", func(o *ordinary) { o.sellBeside(sale{Wait: workTime}, o.login) }},
	{"short waits beside routes", func(o *ordinary) { o.sellBeside(sale{Wait: 5 * time.Millisecond}, o.login) }},
	{"waits beside a handler", func(o *ordinary) { o.sellBeside(sale{Wait: workTime}, o.crunch) }},
	{"nested calls beside routes", func(o *ordinary) { o.sellBeside(sale{Suppliers: 2}, o.login) }},
	{"bursts that wait", func(o *ordinary) { o.sell(500, time.Second, sale{Wait: workTime}) }},
	{"bursts that compute", func(o *ordinary) { o.sell(40, time.Second, sale{Rounds: roundsPerJob()}) }},
	{"goroutines compute", func(o *ordinary) { o.sell(10, time.Second, sale{Rounds: roundsPerJob(), Helpers: 3}) }},
	{"adds and trims", func(o *ordinary) { o.revise(12) }},
}

// Ordinary loads succeed with the governor, as they do without it. The timeouts allow for a busy machine.
func TestOrdinaryLoadsSucceed(t *testing.T) {
	t.Parallel()

	for _, governed := range []bool{false, true} {
		o := newOrdinary(t, governed, time.Second, "--call-timeout=1m", "--failover-after=2m", "--fence-after=10m")
		for _, load := range ordinaryLoads {
			t.Logf("%s, governed %t: median %v", load.name, governed, o.run(load.run))
		}

		o.nodes[0].Kill()
	}
}

// BenchmarkOrdinaryLoads alternates between new nodes with and without the governor, which has thus learned nothing of the load.
func BenchmarkOrdinaryLoads(b *testing.B) {
	roundsPerJob()

	for _, load := range ordinaryLoads {
		b.Run(load.name, func(b *testing.B) {
			medians := map[bool][]time.Duration{}

			for b.Loop() {
				for _, governed := range []bool{false, true} {
					o := newOrdinary(b, governed, 10*time.Second)
					medians[governed] = append(medians[governed], o.run(load.run))
					slices.Sort(medians[governed])
					o.nodes[0].Kill()
				}
			}

			on, off := medians[true][b.N/2], medians[false][b.N/2]
			b.ReportMetric(float64(on)/float64(off), "on/off")
			b.ReportMetric(off.Seconds()*1000, "off-ms")

			if on > off*12/10 {
				b.Errorf("the median is %v with the governor and %v without, want at most 1.2 times as much", on, off)
			}
		})
	}
}
