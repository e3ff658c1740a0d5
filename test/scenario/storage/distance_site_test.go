//go:build scenarios

package storage_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const roundTrip = 60 * time.Millisecond

type (
	document struct{ Content []byte }
	fill     struct{ Bytes int }
	give     struct{ To int }
	gift     struct{}
	look     struct{}
	notify   struct{}
	notice   struct{}
	summary  struct {
		Bytes  int
		Second int64
		Coin   bool
	}
)

func plain(d *document) summary { return summary{Bytes: len(d.Content)} }

// noisy answers with the clock and a random value, besides a size that is off by some bytes.
func noisy(off int) func(*document) summary {
	return func(d *document) summary { return summary{len(d.Content) + off, time.Now().Unix(), rand.N(2) == 0} }
}

func release(name string, summarize func(*document) summary, checks ...schema.Part) node.Config {
	kind := node.NewKind(schema.MustDefine[document]("document", 1, checks...), node.Mirrors(1),
		node.On("fill", func(_ *node.Turn, d *document, m fill) (struct{}, error) {
			d.Content = make([]byte, m.Bytes)

			return struct{}{}, nil
		}),
		node.On("give", func(t *node.Turn, d *document, m give) (struct{}, error) {
			d.Content = d.Content[1:]

			return struct{}{}, t.Send(fmt.Sprint("document/", m.To), gift{})
		}),
		node.On("gift", func(_ *node.Turn, d *document, _ gift) (struct{}, error) {
			d.Content = append(d.Content, 0)

			return struct{}{}, nil
		}),
		node.On("notify", func(t *node.Turn, _ *document, _ notify) (struct{}, error) {
			return struct{}{}, t.Send("document/sink", notice{})
		}),
		node.On("notice", func(*node.Turn, *document, notice) (struct{}, error) { return struct{}{}, nil }, node.MustExist()),
		node.Query("summarize", func(_ *node.Turn, d *document, _ look) (summary, error) { return summarize(d), nil }))

	return node.Config{Release: name, Kinds: []node.Kind{kind}, Shards: 256, Logger: slog.New(slog.DiscardHandler)}
}

// A distantSite is a cluster that has latency only while an operation is measured. A simulated connection carries 128 KiB in a
// round trip, and work takes no time.
type distantSite struct {
	*testcluster.Cluster

	t *testing.T
}

func newSite(t *testing.T, owners int, cfg node.Config) distantSite {
	t.Helper()

	s := distantSite{testcluster.New(t, testcluster.Config{}), t}
	cfg.Expect = owners

	for range owners {
		s.Launch(cfg)
	}

	s.WaitReady(s.Nodes()...)

	return s
}

func callEach[M fill | notify](s distantSite, documents int, message M) {
	for i := range documents {
		if _, err := node.Call[struct{}](s.t.Context(), s.Node(0).Node, fmt.Sprint("document/", i), message); err != nil {
			s.t.Fatal(err)
		}
	}

	s.Advance(3 * time.Second)
}

// within requires that an operation visits a number of items in at most so many round trips.
func (s distantSite) within(trips int, name string, want int, operation func() (visited int, err error)) {
	s.t.Helper()
	s.Network().Delay(func(from, to netip.Addr) time.Duration {
		if from == to {
			return 0
		}

		return roundTrip / 2
	})

	defer s.Network().Delay(nil)

	began := time.Now()
	got, err := operation()
	took := int(time.Since(began) / roundTrip)
	s.t.Logf("%s: %d round trips", name, took)

	if err != nil || got != want || took > trips {
		s.t.Errorf("%s visited %d in %d round trips, want %d in at most %d: %v", name, got, took, want, trips, err)
	}
}
