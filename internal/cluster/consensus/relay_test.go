package consensus_test

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

const relayHold = 100 * time.Millisecond

func compactOften(c *consensus.Config) {
	c.Compaction = consensus.Compaction{Entries: 8, Interval: 10 * time.Millisecond, Trailing: 2}
}

// observed is a cluster of three voters and one node outside its configuration.
type observed struct {
	leader, relay, observer *peer
	all                     []*peer
}

func newObserved(t *testing.T, adjust ...func(*consensus.Config)) *observed {
	t.Helper()

	n := newNetwork()
	voters := form(t, n, 3, adjust...)
	o := &observed{leader: leaderOf(t, voters...), observer: newPeer(t, n, consensus.MemoryStore(), adjust...).run(t)}
	o.relay = voters[slices.IndexFunc(voters, func(p *peer) bool { return p != o.leader })]
	o.all = append(voters, o.observer)

	await(t, o.observer, "runs", func() bool { return o.observer.Progress().State != consensus.Stopped })

	return o
}

func (o *observed) fetch(ctx context.Context, req *consensus.RelayRequest) (*consensus.RelayBatch, error) {
	return o.relay.Relay(ctx, o.observer.ID(), req, relayHold)
}

// catchUp pulls until only a heartbeat arrives, and returns the number of requests.
func (o *observed) catchUp(t *testing.T) (requests int) {
	t.Helper()

	for advanced := true; advanced; {
		var err error

		advanced, err = o.observer.Pull(t.Context(), func(ctx context.Context, req *consensus.RelayRequest) (*consensus.RelayBatch, error) {
			requests++

			return o.fetch(ctx, req)
		})
		must(t, err)
	}

	return requests
}

func TestObserverFollowsAndEntersTheConfiguration(t *testing.T) {
	for name, adjust := range map[string]func(*consensus.Config){"entries": func(*consensus.Config) {}, "snapshots": compactOften} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newObserved(t, adjust)
				defer stopAll(t, o.all...)

				for round := range 3 {
					index := propose(t, o.leader, round*20, 20)

					time.Sleep(time.Second) // simulated: lets the relay compact its log
					o.catchUp(t)
					wantRecords(t, index, (round+1)*20, o.all...)
				}

				if leader, _ := o.observer.Leader(); leader != o.leader.ID() {
					t.Errorf("the observer's leader is %v, want %v", leader, o.leader.ID())
				}

				must(t, o.leader.AddNonvoter(t.Context(), o.observer.ID()))
				wantRecords(t, propose(t, o.leader, 60, 5), 65, o.all...)

				_, err := o.observer.Pull(t.Context(), o.fetch)
				wantErr(t, "Pull by a nonvoter", err, segue.ErrRefused)
			})
		})
	}
}

func TestLargeSnapshotIsRelayedInChunks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newObserved(t, compactOften)
		defer stopAll(t, o.all...)

		var index uint64

		for i := range byte(12) {
			var err error

			index, _, err = o.leader.Propose(t.Context(), bytes.Repeat([]byte{'a' + i}, 100<<10))
			must(t, err)
		}

		time.Sleep(time.Second) // simulated: lets the relay compact its log

		if requests := o.catchUp(t); requests < 5 {
			t.Errorf("1.2 MB arrived in %d requests, want at least 5", requests)
		}

		if !slices.Equal(o.observer.machine.reach(t, index), o.leader.machine.reach(t, index)) {
			t.Error("the observer's state differs from the leader's")
		}
	})
}

// Raft would install the pulled snapshot although the leader has sent later entries.
func TestPullThatOverlapsReplicationIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newObserved(t, compactOften)
		defer stopAll(t, o.all...)

		propose(t, o.leader, 0, 20)
		time.Sleep(time.Second) // simulated: lets the relay compact its log

		var index uint64

		_, err := o.observer.Pull(t.Context(), func(ctx context.Context, req *consensus.RelayRequest) (*consensus.RelayBatch, error) {
			batch, err := o.fetch(ctx, req)

			must(t, o.leader.AddNonvoter(ctx, o.observer.ID()))
			index = propose(t, o.leader, 20, 5)
			o.observer.machine.reach(t, index)

			return batch, err
		})
		wantErr(t, "Pull", err, segue.ErrRefused)

		if records, _ := o.observer.machine.state(); len(records) != 25 {
			t.Errorf("the observer has %d records, want 25", len(records))
		}
	})
}

func TestRelayRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newObserved(t, compactOften)

		index := propose(t, o.leader, 0, 20)
		time.Sleep(time.Second) // simulated: lets the relay compact its log
		o.catchUp(t)

		_, err := o.observer.Relay(t.Context(), segue.NewNodeID(), &consensus.RelayRequest{}, 0)
		wantErr(t, "Relay by an observer", err, segue.ErrRetry)

		_, err = o.fetch(t.Context(), &consensus.RelayRequest{Term: o.leader.Term() + 1000, Index: index})
		wantErr(t, "Relay to a node of a later generation", err, segue.ErrRetry)

		batch, err := o.fetch(t.Context(), &consensus.RelayRequest{Term: 1, Index: index + 1000})
		if err != nil || batch.Snapshot == nil {
			t.Errorf("Relay to a node of an earlier generation = %+v, %v, want a snapshot", batch, err)
		}

		stopAll(t, slices.DeleteFunc(slices.Clone(o.all), func(p *peer) bool { return p == o.relay })...)
		time.Sleep(5 * time.Second) // simulated: the relay loses its leader

		_, err = o.fetch(t.Context(), &consensus.RelayRequest{})
		wantErr(t, "Relay without a leader", err, segue.ErrRetry)
		stopAll(t, o.relay)
	})
}
