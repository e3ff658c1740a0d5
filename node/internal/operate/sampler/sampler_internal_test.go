package sampler

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "reading", &fitness.Reading{
		Zone: "a", Delay: &fitness.Spread{Low: 1, High: 2}, Backlogged: true, Sync: &fitness.Spread{Low: 3, High: 4},
		Trips: []fitness.Trip{{To: segue.NodeID{1}, Time: fitness.Spread{Low: 6, High: 7}, Best: 5}},
	})
	wiretest.Message(t, "question", &Question{Suspect: handoff.Peer{Node: segue.NodeID{1}, Inc: 2}})
	wiretest.Message(t, "testimony", &fitness.Testimony{
		Own: fitness.Condition{StoreFault: "full", StoreLag: 1, Sick: true, Stores: true, LastCommit: 4}, Inc: 3, Took: 2, Reached: true,
	})
	wiretest.Message(t, "verdict", &Verdict{Findings: []fitness.Finding{
		{Part: fitness.Link, Node: segue.NodeID{1}, Peer: segue.NodeID{2}, Time: 4, Usual: 3, Slow: 5, Measured: 6},
	}})
}

func TestNeighborsAreFewAndMutual(t *testing.T) {
	t.Parallel()

	for _, size := range []int{1, 3, 9, 10, 100} {
		all, of := make([]segue.NodeID, size), map[segue.NodeID][]segue.NodeID{}
		for i := range all {
			all[i] = segue.NodeID{byte(i * 37)}
		}

		for i, id := range all {
			of[id] = neighbors(id, slices.Concat(all[:i], all[i+1:]))
		}

		for id, list := range of {
			oneSided := slices.ContainsFunc(list, func(other segue.NodeID) bool { return !slices.Contains(of[other], id) })
			if oneSided || len(list) != min(size-1, maxNeighbors) {
				t.Errorf("of %d nodes, %s has %d neighbors; one-sided: %v", size, id, len(list), oneSided)
			}
		}
	}
}

func TestProbeKeepsOnlyCurrentSamples(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var (
			p     probe
			group sync.WaitGroup
		)
		defer group.Wait()

		// run reports whether the operation ever counted as slow.
		run := func(took time.Duration, err error) (slow bool) {
			for range 2 * window {
				p.start(&group, func() error {
					time.Sleep(took)

					return err
				})
				time.Sleep(interval)
				p.collect()

				s := spreadOf(p.samples)
				slow = slow || (s != nil && s.Low > time.Second)
			}

			return slow
		}

		if run(time.Millisecond, nil) || run(exchangeTimeout, os.ErrDeadlineExceeded) || run(time.Millisecond, nil) {
			t.Error("an unreachable peer counts as slow")
		}

		p.collect()

		if spreadOf(p.samples) != nil {
			t.Error("samples outlast the measurement")
		}

		if run(time.Millisecond, nil) || !run(time.Hour, nil) {
			t.Error("an operation that hangs does not count as slow")
		}
	})
}

func TestSyncWritesOneByteAndCreatesNoDirectory(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	if err := errors.Join(SyncIn(dir)(t.Context()), SyncIn(dir)(t.Context())); err != nil {
		t.Fatal(err)
	}

	if content, err := os.ReadFile(filepath.Join(dir, syncFile)); len(content) != 1 {
		t.Errorf("the file has %d bytes: %v", len(content), err)
	}

	if err := SyncIn(filepath.Join(dir, "removed"))(t.Context()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("in a removed directory: %v", err)
	}
}

func TestExaminationWaitsForOneUsefulAnswer(t *testing.T) {
	t.Parallel()

	const quick = time.Millisecond

	for name, c := range map[string]struct {
		trip    time.Duration
		reaches bool
		want    time.Duration
	}{
		"a quick answer":                {quick, true, fitness.ExamSuffices},
		"a late answer":                 {3 * time.Second, true, 3 * time.Second},
		"the witness reaches no others": {quick, false, examTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()

				hearRound(t.Context(), []ownership.Member{{Inc: 1}, {Inc: 2}}, func(ctx context.Context, witness, _ ownership.Member) fitness.Hearing {
					if witness.Inc == 1 && clock.Pause(ctx, c.trip) {
						return fitness.Hearing{Trip: c.trip, Testimony: &fitness.Testimony{Took: quick, Reached: c.reaches}}
					}

					clock.Pause(ctx, examTimeout)

					return fitness.Hearing{Trip: time.Since(began)}
				})

				if took := time.Since(began); took != c.want {
					t.Errorf("with one silent witness, the examination took %v, want %v", took, c.want)
				}
			})
		})
	}
}
