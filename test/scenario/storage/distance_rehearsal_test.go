//go:build scenarios

package storage_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/runqueue"
)

func (s distantSite) rehearse(trips, documents int) (r admin.Rehearsal) {
	s.t.Helper()
	s.within(trips, "rehearsal", documents, func() (_ int, err error) {
		messages := []admin.SampleMessage{{Kind: "document", Handler: "summarize", Message: []byte("{}")}}
		r, err = s.Node(0).Admin().Rehearse(s.t.Context(), admin.RehearsalRequest{To: "1.1.0", Messages: &messages}, nil)

		return int(r.Rehearsed), err
	})

	return r
}

func TestRehearsal(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct{ nodes, shards, documents, bytes, trips int }{
		"small":     {3, 256, 1100, 100, 40},
		"16 KiB":    {3, 256, 200, 16 << 10, 80},
		"one shard": {1, 1, 3000, 10, 50},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				old, next := release("1.0.0", plain), release("1.1.0", plain)
				old.Shards, next.Shards = uint32(tt.shards), uint32(tt.shards)

				s := newSite(t, tt.nodes, old)
				callEach(s, tt.documents, fill{tt.bytes})

				for range tt.nodes {
					s.Start(next)
				}

				if r := s.rehearse(tt.trips, tt.documents); r.Result != admin.RehearsalPassed || r.Answers.Verdict != admin.AnswersPass {
					t.Errorf("the rehearsal is %s, with the answers %+v", r.Result, r.Answers)
				}
			})
		})
	}
}

func TestOverlappingBatchesTellNoiseFromDifferences(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const documents = 600

		s := newSite(t, 1, release("1.0.0", noisy(0)))
		callEach(s, documents, fill{10})
		s.Start(release("1.1.0", noisy(1)))

		found := map[string]uint64{}

		for _, d := range s.rehearse(120, documents).Answers.Differences {
			if d.Status != admin.DifferenceNoise {
				found[d.Field] = d.Processes
			}
		}

		if len(found) != 1 || found["reply.Bytes"] != documents {
			t.Errorf("the differences are %v, want only reply.Bytes, in all %d processes", found, documents)
		}
	})
}

// A target whose scheduler has a long queue does not convert all overlapping batches at once.
func TestRehearsalYieldsOnABusyTarget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const documents = 200

		var running, most atomic.Int64

		next := release("1.1.0", plain, schema.Validate(func(document) error {
			most.Store(max(most.Load(), running.Add(1)))
			defer running.Add(-1)

			time.Sleep(5 * time.Millisecond)

			return nil
		}))
		next.Name = "busy"

		s := newSite(t, 3, release("1.0.0", plain))
		s.Host(next.Name).RunQueue = func() runqueue.Reading { return runqueue.Reading{Procs: 1, Runnable: 100, Delay: time.Second} }

		callEach(s, documents, fill{10})
		s.Start(next)
		s.rehearse(200, documents)

		if got := most.Load(); got == 0 || got > 2 {
			t.Errorf("the target checked %d states at once, want one conversion and at most one replay", got)
		}
	})
}
