package node_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

type (
	locker struct {
		Items section.Map[int, string]
		Seal  brittle
	}
	fillLocker struct {
		Items int
		Break bool
	}
	jamLocker struct{}
)

func lockerKind(free <-chan struct{}, mirrors int) node.Kind {
	return node.NewKind(schema.MustDefine[locker]("locker", 1), node.Mirrors(mirrors),
		node.On("fill", func(_ *node.Turn, l *locker, m fillLocker) (struct{}, error) {
			for range m.Items {
				l.Items.Set(l.Items.Len(), fmt.Sprintf("%300d", 0))
			}

			if m.Break {
				l.Seal = failingSoon("encode")
			}

			return struct{}{}, nil
		}),
		node.On("jam", func(_ *node.Turn, l *locker, _ jamLocker) (struct{}, error) {
			l.Items.Set(-1, "never acknowledged")
			<-free

			return struct{}{}, nil
		}),
		node.Query("stare", func(*node.Turn, *locker, lasting) (struct{}, error) {
			<-free

			return struct{}{}, nil
		}),
		node.Query("count", func(_ *node.Turn, l *locker, _ struct{}) (fillLocker, error) {
			return fillLocker{Items: l.Items.Len()}, nil
		}))
}

// Bad processes never hold their neighbours on a stopping node, and are lost only if no
// intact copy exists.
func TestStopWithBadProcesses(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		mirrors, processes int
		before, after      int // items added before and after the mirror exists
		spoil              any
		lost               bool
	}{
		"stuck, mirrored":                {mirrors: 1, processes: 2, before: 3, spoil: jamLocker{}},
		"stuck, mirrored in chunks":      {mirrors: 1, processes: 2, before: 1000, spoil: jamLocker{}},
		"stuck, mirrored by its changes": {mirrors: 1, processes: 2, before: 1000, after: 5, spoil: jamLocker{}},
		"stuck query":                    {processes: 2, before: 3, spoil: lasting{}},
		"stuck, no mirror":               {processes: 2, before: 3, spoil: jamLocker{}, lost: true},
		"more faults than quarantine":    {processes: 10, before: 3, spoil: fillLocker{Break: true}, lost: true},
	} {
		inRack(t, name, node.Config{}, func(t *testing.T, r *rack) {
			t.Helper()

			free := make(chan struct{})
			defer close(free)

			r.cfg.Kinds = append(r.cfg.Kinds, lockerKind(free, tt.mirrors))
			r.cfg.Shards = 1
			r.cfg.DrainTimeout = 15 * time.Second
			old := r.form(1)[0]
			each := func(message any) {
				for i := range tt.processes {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					_, _ = node.Call[struct{}](ctx, old.Node, fmt.Sprint("locker/", i), message)

					cancel()
				}
			}

			each(fillLocker{Items: tt.before})
			r.boot(1, 1) // the mirror
			time.Sleep(5 * time.Second)

			if tt.after > 0 {
				each(fillLocker{Items: tt.after})
			}

			r.cfg.Release = "1.0.1"
			next := r.boot(2, 2)

			time.Sleep(3 * time.Second)
			each(tt.spoil)
			time.Sleep(2 * time.Second)

			began := time.Now()

			if err := r.Stop(old); errors.Is(err, segue.ErrProcessLost) != tt.lost || (!tt.lost && err != nil) {
				t.Errorf("Run() = %v, want a loss: %t", err, tt.lost)
			}

			if took := time.Since(began); !tt.lost && took >= r.cfg.DrainTimeout {
				t.Errorf("the stop took %v of simulated time, want less than the drain timeout", took)
			}

			if err := r.read(next, time.Second); err != nil {
				t.Errorf("neighbours: %v", err)
			}

			var lost uint64

			for i := range tt.processes {
				got, err := node.Ask[fillLocker](t.Context(), next.Node, fmt.Sprint("locker/", i), "count", nil)
				if tt.lost && errors.Is(err, segue.ErrProcessLost) {
					lost++
				} else if tt.lost || err != nil || got.Items != tt.before+tt.after {
					t.Errorf("locker/%d = %+v, %v, want %d items or lost: %t", i, got, err, tt.before+tt.after, tt.lost)
				}
			}

			if s, err := next.Admin().Status(t.Context()); err != nil || s.Losses.Processes != lost {
				t.Errorf("Status() reports %+v, %v, want %d lost", s.Losses, err, lost)
			}
		})
	}
}
