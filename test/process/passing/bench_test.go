//go:build e2e

package passing_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/latency"
)

const (
	rounds     = 9
	uploadSize = 10_000_000
)

// A hop is a server that forwards every request to another.
type hop struct {
	name        string
	front, back string // URLs
	addr        string // of the front
}

func newFleet(b *testing.B, network *latency.Network) *fleettest.Fleet {
	b.Helper()

	f := fleettest.New(b)
	f.Latency = network

	return f
}

func startProxy(b *testing.B, name string, network *latency.Network, env ...string) hop {
	b.Helper()

	f := newFleet(b, network)
	front, back := fleettest.Addr(b), fleettest.Addr(b)
	via := back

	if network != nil {
		via = fleettest.Addr(b)

		stop, err := network.Forward(via, back)
		fleettest.Must(b, err)
		b.Cleanup(stop)
	}

	f.Start("backend", fleet.Command{Args: []string{current(b)}, Env: []string{"ROLE=backend", "RELEASE=" + newRelease, "HTTP_ADDR=" + back}})
	f.Start("proxy", fleet.Command{Args: []string{current(b)}, Env: append(env, "ROLE=proxy", "BACKEND="+via, "HTTP_ADDR="+front)})

	return hop{name: name, front: "http://" + front, back: "https://" + back, addr: front}
}

// startHops returns the contenders. The first is the reference. The network is nil for none.
func startHops(b *testing.B, network *latency.Network) []hop {
	b.Helper()

	p := startPair(b, newFleet(b, network), current(b), current(b), 100)
	hops := []hop{
		startProxy(b, "proxy", network),
		startProxy(b, "proxy-h2", network, "HTTP2=true"),
		{name: "passed", front: "http://" + p.old, back: "http://" + p.next, addr: p.old},
	}

	for _, h := range hops {
		awaitRelease(b, h.addr, 0, newRelease)
	}

	return hops
}

// compare measures the hops in turn, and reports their medians and the ratios to the first. It returns the last ratio.
func compare(b *testing.B, hops []hop, measure func(hop) time.Duration) float64 {
	b.Helper()

	samples := make([][]time.Duration, len(hops))

	for range 1 + rounds {
		for i, h := range hops {
			samples[i] = append(samples[i], measure(h))
		}
	}

	median := func(i int) float64 { return float64(slices.Sorted(slices.Values(samples[i][1:]))[rounds/2]) } // the first round warms up

	for i, h := range hops {
		b.ReportMetric(median(i)/1000, "µs/"+h.name)

		if i > 0 {
			b.ReportMetric(median(i)/median(0), h.name+"/"+hops[0].name)
		}
	}

	b.ReportMetric(0, "ns/op")

	return median(len(hops)-1) / median(0)
}

// cpu returns the CPU time of both programs of a hop.
func (h hop) cpu(b *testing.B) (sum time.Duration) {
	b.Helper()

	for _, url := range []string{h.front, h.back} {
		resp, err := fleet.Get(b.Context(), client, url+"/debug/cpu")
		fleettest.Must(b, err)

		var used time.Duration

		_, err = fmt.Sscan(string(resp.Body), &used)
		fleettest.Must(b, err)

		sum += used
	}

	return sum
}

func (h hop) send(b *testing.B, body []byte) {
	b.Helper()

	if release, err := ask(b, h.addr, 0, body); err != nil || release != newRelease {
		b.Errorf("%s: release %q answered: %v", h.name, release, err)
	}
}

// BenchmarkSmallRequest measures the CPU time of both programs for one request.
func BenchmarkSmallRequest(b *testing.B) {
	const requests = 4000

	hops := startHops(b, nil)

	for _, load := range []struct {
		name    string
		callers int
		body    []byte
	}{{"GET/1", 1, nil}, {"GET/16", 16, nil}, {"POST/1", 1, make([]byte, 200)}, {"POST/16", 16, make([]byte, 200)}} {
		b.Run(load.name, func(b *testing.B) {
			compare(b, hops, func(h hop) time.Duration {
				var callers sync.WaitGroup

				before := h.cpu(b)

				for range load.callers {
					callers.Go(func() {
						for range requests / load.callers {
							h.send(b, load.body)
						}
					})
				}

				callers.Wait()

				return (h.cpu(b) - before) / requests
			})
		})
	}
}

// BenchmarkUpload measures the time of one upload, by the round trip between the two programs.
func BenchmarkUpload(b *testing.B) {
	const uploads = 10

	for _, roundTrip := range []time.Duration{0, 20 * time.Millisecond} {
		b.Run(roundTrip.String(), func(b *testing.B) {
			var network *latency.Network

			if roundTrip > 0 {
				network = &latency.Network{}
				network.SetRoundTrip(roundTrip)
			}

			body := make([]byte, uploadSize)

			compare(b, startHops(b, network), func(h hop) time.Duration {
				began := time.Now()

				for range uploads {
					h.send(b, body)
				}

				return time.Since(began) / uploads
			})
		})
	}
}
