//go:build peers

// Package fanout_test compares streams with centrifugal/centrifuge on its Redis broker. One server
// publishes, and a second one serves all followers with server-sent events or WebSockets.
package fanout_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const rounds = 5

// A system is a pair of running servers.
type system struct {
	writer, edge string // their control addresses
	url          func(key int) string
	subscribe    string
	sockets      bool
}

func (s system) memory(t *testing.T) (size float64) {
	t.Helper()

	r, err := fleet.Get(t.Context(), http.DefaultClient, "http://"+s.edge+"/memory")
	fleettest.Must(t, errors.Join(err, json.Unmarshal(r.Body, &size)))

	return size
}

func (s system) publish(t *testing.T, l load) {
	t.Helper()

	body, _ := json.Marshal(l)
	_, err := fleet.Post(t.Context(), http.DefaultClient, "http://"+s.writer+"/publish", string(body))
	fleettest.Must(t, err)
}

func awaitPort(t *testing.T, addr string) {
	t.Helper()
	fleettest.Eventually(t, addr+" listens", func() error {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
		if err != nil {
			return err
		}

		return conn.Close()
	})
}

func startSegue(t *testing.T, sockets bool) system {
	t.Helper()

	f := fleettest.New(t)
	writer, edge := f.NewNode("writer"), f.NewNode("edge")
	s := system{fleettest.Addr(t), fleettest.Addr(t), func(key int) string {
		return fmt.Sprintf("http://%s/v1/streams/topic/%d/events", edge.Addrs.Gateway, key)
	}, segueSubscribe, sockets}

	fleettest.Must(t, writer.Start(fleettest.Self(nil, "segue", s.writer, "1.0.0")))
	fleettest.Eventually(t, "the writer is ready", func() error { return writer.Probe(t.Context(), "/readyz") })
	fleettest.Must(t, edge.Start(fleettest.Self(nil, "segue", s.edge, "1.0.1", "--join", writer.Addrs.Gossip))) // another release owns no shard
	fleettest.Eventually(t, "the edge is ready", func() error { return edge.Probe(t.Context(), "/readyz") })

	return s
}

func startCentrifuge(t *testing.T, sockets bool) system {
	t.Helper()

	f, redis := fleettest.New(t), fleettest.Addr(t)
	s := system{writer: fleettest.Addr(t), edge: fleettest.Addr(t), subscribe: centrifugeSubscribe, sockets: sockets}
	s.url = func(key int) string {
		return "http://" + s.edge + "/sse?cf_connect=" + url.QueryEscape(fmt.Sprintf(`{"id":1,"connect":{"token":"%d"}}`, key))
	}

	ip, port, _ := net.SplitHostPort(redis)
	f.Start("redis", fleet.Command{Args: []string{"redis-server", "--bind", ip, "--port", port, "--save", "", "--dir", f.Dir}})
	awaitPort(t, redis)

	for name, addr := range map[string]string{"writer": s.writer, "edge": s.edge} {
		f.Start(name, fleettest.Self(nil, "centrifuge", addr, redis))
		awaitPort(t, addr)
	}

	return s
}

// A measurement prepares a system, and returns a function that takes one sample.
type measurement func(*testing.T, system) func() float64

func throughput(streams, each, events int) measurement {
	return func(t *testing.T, s system) func() float64 {
		t.Helper()

		run := s.follow(t, streams, each, events)

		return func() float64 {
			began := time.Now()

			run()

			return float64(streams*each*events) / time.Since(began).Seconds()
		}
	}
}

func latency(t *testing.T, s system) func() float64 {
	t.Helper()

	run := s.follow(t, 1, 1, 1)

	return func() float64 {
		var delays []float64

		for range 200 {
			time.Sleep(2 * time.Millisecond) // each event finds the system idle

			delays = append(delays, float64(run().Microseconds()))
		}

		return median(delays)
	}
}

func idleMemory(t *testing.T, s system) func() float64 {
	t.Helper()

	const followers = 10_000

	readings := make(chan float64, rounds)
	defer close(readings)

	t.Run("connected", func(t *testing.T) { // one system at a time, to need fewer open files
		before := s.memory(t)
		s.follow(t, 1, followers, 1)

		for range rounds {
			readings <- (s.memory(t) - before) / followers
		}
	})

	return func() float64 { return <-readings }
}

func median(values []float64) float64 {
	slices.Sort(values)

	return values[len(values)/2]
}

// TestFanOut fails only if an event is not delivered. The two systems' samples alternate.
func TestFanOut(t *testing.T) {
	t.Run("events", func(t *testing.T) { compare(t, false) })
	t.Run("sockets", func(t *testing.T) { compare(t, true) })
}

func compare(t *testing.T, sockets bool) {
	t.Helper()

	for _, c := range []struct {
		name, unit string
		prepare    measurement
	}{
		{"one stream", "deliveries/s", throughput(1, 1000, 200)},
		{"many streams", "deliveries/s", throughput(1000, 8, 5)},
		{"latency", "µs", latency},
		{"idle follower", "bytes", idleMemory},
	} {
		t.Run(c.name, func(t *testing.T) {
			var ours, theirs []float64

			sampleOurs, sampleTheirs := c.prepare(t, startSegue(t, sockets)), c.prepare(t, startCentrifuge(t, sockets))
			for range rounds {
				ours, theirs = append(ours, sampleOurs()), append(theirs, sampleTheirs())
			}

			t.Logf("%s: Segue %.0f, centrifuge %.0f, ratio %.2f; samples %.0f and %.0f",
				c.unit, median(ours), median(theirs), median(ours)/median(theirs), ours, theirs)
		})
	}
}
