//go:build scenarios

package storage_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

const tickPeriod = 100 * time.Second

type (
	// A metronome has the times at which its periodic timer was set and has last fired, in Unix milliseconds.
	metronome struct{ Set, Fired int64 }
	// A largeMetronome is sent and stored as changes.
	largeMetronome struct {
		Times metronome
		Pages section.Map[int, string]
	}
	startTicks struct{}
	tick       struct{}
	lastTick   struct{}
)

func metronomeKind[S any](name string, times func(*S) *metronome) node.Kind {
	return node.NewKind(schema.MustDefine[S](name, 1),
		node.On("start", func(t *node.Turn, s *S, _ startTicks) (bool, error) {
			times(s).Set = t.Now().UnixMilli()

			return true, t.Every("tick", tickPeriod, tick{})
		}),
		node.On("tick", func(t *node.Turn, s *S, _ tick) (bool, error) {
			times(s).Fired = t.Now().UnixMilli()

			return true, nil
		}),
		node.Query("last", func(_ *node.Turn, s *S, _ lastTick) (int64, error) { return times(s).Fired - times(s).Set, nil }))
}

func metronomeKinds() []node.Kind {
	return []node.Kind{
		metronomeKind("small", func(m *metronome) *metronome { return m }),
		metronomeKind("large", func(m *largeMetronome) *metronome { return &m.Times }),
	}
}

// Each event begins a second before the first tick, or lets time pass until then. The fourth tick must be on time.
func TestPeriodicTimersKeepTheirSchedule(t *testing.T) {
	restart := func(s *site, down time.Duration) {
		s.Advance(down)
		s.start(s.machines...)
	}
	events := map[string]func(s *site){
		"failover":              func(s *site) { s.Partition(s.machines[0].Node); s.Kill(s.machines[0].Node) },
		"drain":                 func(s *site) { s.Advance(995 * time.Millisecond); s.MustStop(s.machines[1].Node) },
		"stop":                  func(s *site) { s.MustStop(nodesOf(s.machines)...); restart(s, 30*time.Second) },
		"crash":                 func(s *site) { s.Kill(nodesOf(s.machines)...); restart(s, 30*time.Second) },
		"crash for three ticks": func(s *site) { s.Kill(nodesOf(s.machines)...); restart(s, 230*time.Second) },
		"stop and a lost disk": func(s *site) {
			s.MustStop(nodesOf(s.machines)...)
			s.machines[1].replaceDisk(s.t.TempDir())
			restart(s, 30*time.Second)
		},
		"drain, then a stop": func(s *site) {
			s.MustStop(s.machines[1].Node)
			s.Advance(20 * time.Second)
			s.MustStop(s.machines[0].Node, s.machines[2].Node)
			restart(s, 110*time.Second)
		},
	}

	for flags, names := range map[string][]string{
		stores["async"]: slices.Collect(maps.Keys(events)),
		stores["async"] + " --passivate-after 5s": {"failover", "drain, then a stop"},
		stores["sync"]:       {"crash"},
		stores["checkpoint"]: {"failover"}, // timers in a checkpoint do not count the downtime
	} {
		for _, name := range names {
			t.Run(flags+"/"+name, func(t *testing.T) { simulate(t, flags, func(s *site) { s.wantSchedule(events[name]) }) })
		}
	}
}

func (s *site) wantSchedule(event func(*site)) {
	var addresses []string
	for i := range journals {
		addresses = append(addresses, fmt.Sprint("small/", i), fmt.Sprint("large/", i))
	}

	began := time.Now()

	for _, address := range addresses {
		_, err := node.Call[bool](s.t.Context(), s.entry().Node.Node, address, startTicks{})
		s.check(err)
	}

	s.Advance(tickPeriod - time.Second - time.Since(began))
	event(s)
	s.Advance(4*tickPeriod + 5*time.Second - time.Since(began))

	for _, address := range addresses {
		ms, err := node.Call[int64](s.t.Context(), s.entry().Node.Node, address, lastTick{})
		if got := time.Duration(ms) * time.Millisecond; err != nil || (got-4*tickPeriod).Abs() > 300*time.Millisecond {
			s.t.Fatalf("%s last fired after %v, %v; want %v", address, got, err, 4*tickPeriod)
		}
	}
}
