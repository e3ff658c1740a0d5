//go:build e2e && unix

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// What the death of the leader may cost, on a machine that is never late itself.
const (
	noLeaderFor = 3 * time.Second        // nobody can change who owns what
	noWriteFor  = 500 * time.Millisecond // less than any election takes
)

// The leader is killed, again and again. Within seconds the table can be written
// again; owners serve all the time.
func TestLeaderIsKilled(t *testing.T) {
	rounds := times(t, 3)

	ctx := fleettest.Context(t, time.Duration(rounds+1)*within)

	f := &fixture{t: t, shards: shards}
	f.place = func(s *nodeSpec) { s.Dir = filepath.Join(f.Dir, "data-"+s.Name) }
	f.form(ctx, shards, 0, 2) // keepers vote
	f.awaitSettled(ctx)

	l := &load{t: t, f: f, perShard: 4}
	l.begin(ctx)
	l.progressed(ctx, 1)

	var all []time.Duration

	for range rounds {
		f.awaitKeepers(ctx)

		leader := f.awaitLeader(ctx)

		var took time.Duration

		longest, late, how := l.measured(ctx, func() {
			leader.kill()

			killed, owner := time.Now(), f.nodes[shards]

			f.until(ctx, "the table can be written", func() error {
				_, err := owner.admin.Undrain(ctx, owner.Name)

				return err
			})

			took = time.Since(killed)
		})

		t.Logf("%s was killed: the table is written after %v, a write took %v at most, timers were late by %v: %s", leader.Name,
			took.Round(time.Millisecond), longest.Max(), late.Max(), how)

		all = append(all, took-hops*late.Max())

		if *judgeTimes && longest.Max() > noWriteFor+hops*late.Max() {
			t.Errorf("a write took %v, want %v at most: owners do not need a leader", longest.Max(), noWriteFor)
		}

		f.restart(leader)
		f.joined(ctx)
	}

	// Now and then two candidates get as many votes, and there is another election.
	slices.Sort(all)

	if *judgeTimes && (all[len(all)/2] > noLeaderFor || all[len(all)-1] > 2*noLeaderFor) {
		t.Errorf("the table is written after %v, want %v at most in half of the cases, and never twice that", all, noLeaderFor)
	}

	f.awaitSettled(ctx)
	l.close()
	wantKept(t, l.check(ctx, ""))
}

// awaitKeepers waits until the keepers are the only voters, so that no host can be elected.
// A host votes in place of a killed keeper until that has restarted and caught up.
func (f *fixture) awaitKeepers(ctx context.Context) {
	f.t.Helper()

	f.until(ctx, "the keepers are the only voters", func() error {
		leader := f.leader(ctx)
		if leader == nil {
			return errors.New("there is no leader")
		}

		raft, err := leader.admin.Raft(ctx)
		if err != nil {
			return err
		}

		keepers := count(f.nodes, func(c *child) bool { return c.spec.Keeper })
		voting := count(raft.Servers, func(s admin.RaftServer) bool {
			return (s.Role == admin.RaftVoter || s.Role == admin.RaftLeader) && s.Answers && !s.Hosting && !s.Unknown
		})

		// A demoted host is briefly outside the configuration.
		if voting != keepers || raft.Voters != keepers || len(raft.Servers) != len(f.nodes) {
			return fmt.Errorf("the servers are %+v", raft.Servers)
		}

		return nil
	})
}
