//go:build e2e

package callrate_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const (
	service = "test/process/callrate/service"
	sample  = time.Second
	// A run alternates between the two versions this often, because the speed of a machine drifts.
	samples = 4
)

// form starts a cluster of a program, and returns the URL of its counters.
func form(b *testing.B, program string, size int, flags ...string) string {
	b.Helper()

	f := fleettest.New(b)

	nodes := make([]*fleet.Node, size)
	for i := range nodes {
		nodes[i] = f.NewNode(fmt.Sprint("n", i))

		args := append([]string{program, fmt.Sprint("--expect=", size)}, flags...)
		if i > 0 {
			args = append(args, "--join", nodes[0].Addrs.Gossip)
		}

		fleettest.Must(b, nodes[i].Start(fleet.Command{Args: args}))
	}

	for _, n := range nodes {
		fleettest.Eventually(b, n.Name+" is ready", func() error { return n.Probe(b.Context(), "/readyz") })
	}

	return "http://" + nodes[0].Addrs.Gateway + "/v1/call/counter/"
}

// A load returns the calls a second that a cluster has answered during one sample.
type load func(b *testing.B, counters string) float64

func inProcess(callers, sleepers int) load {
	return func(b *testing.B, counters string) float64 {
		b.Helper()

		body := fmt.Sprintf(`{"Callers":%d,"Sleepers":%d,"For":%d}`, callers, sleepers, sample)
		r, err := fleet.Post(b.Context(), &http.Client{}, counters+"driver/drive", body)
		fleettest.Must(b, err)

		var reply map[string]float64

		fleettest.Must(b, json.Unmarshal(r.Body, &reply))

		return reply["PerSecond"]
	}
}

func overHTTP(b *testing.B, counters string) float64 {
	b.Helper()

	const callers = 64

	var (
		group errgroup.Group
		calls atomic.Int64
	)

	client, began := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callers}}, time.Now()
	defer client.CloseIdleConnections()

	for i := range callers {
		group.Go(func() (err error) {
			for ; err == nil && time.Since(began) < sample; calls.Add(1) {
				_, err = fleet.Post(b.Context(), client, fmt.Sprint(counters, i, "/add"), "{}")
			}

			return err
		})
	}

	fleettest.Must(b, group.Wait())

	return float64(calls.Load()) / time.Since(began).Seconds()
}

// compare reports the median ratio of the two clusters' rates, after one sample to warm each up.
func compare(b *testing.B, name string, l load, current, released string) {
	b.Helper()
	b.Run(name, func(b *testing.B) {
		var ratios []float64

		l(b, current)
		l(b, released)

		for b.Loop() {
			var ours, theirs float64

			for range samples {
				ours += l(b, current)
				theirs += l(b, released)
			}

			ratios = append(ratios, ours/theirs)
			b.ReportMetric(ours/samples, "calls/s")
		}

		slices.Sort(ratios)
		b.ReportMetric(ratios[len(ratios)/2], "of-released")
	})
}

func BenchmarkCallRates(b *testing.B) {
	ours, theirs := filepath.Join(fleettest.Build(b, "./"+service), "service"), fleettest.Previous(b, service)

	for size, flags := range map[int][]string{1: nil, 3: {"--production", "--durability=off"}} {
		b.Run(fmt.Sprint("nodes=", size), func(b *testing.B) {
			current, released := form(b, ours, size, flags...), form(b, theirs, size, flags...)

			compare(b, "1000 sleepers", inProcess(0, 1000), current, released)
			compare(b, "1 caller", inProcess(1, 0), current, released)
			compare(b, "64 callers", inProcess(64, 0), current, released)
			compare(b, "64 callers and 1000 sleepers", inProcess(64, 1000), current, released)
			compare(b, "64 HTTP clients", overHTTP, current, released)
		})
	}
}
