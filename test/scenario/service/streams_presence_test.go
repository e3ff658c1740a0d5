//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/stream"
)

func TestPresence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		v := oldChat(plenty)
		owner := c.Start(v.Config)
		v.Release = "1.0.1" // owns no shard
		first, second := c.Start(v.Config), c.Start(v.Config)

		attach := func(n *seguetest.Node) context.CancelFunc {
			ctx, detach := context.WithCancel(t.Context())
			must(t, n.Attach(ctx, "room/a", "ada"))

			return detach
		}
		after := func(d time.Duration, notices int) {
			t.Helper()
			c.Advance(d)

			s, err := v.summary.Call(t.Context(), owner.Node, "a", struct{}{})
			if err != nil || len(s.Notices) != notices || s.Notices[notices-1] != (node.PresenceChange{Member: "ada", Left: notices%2 == 0}) {
				t.Fatalf("notices = %v, %v, want %d", s.Notices, err, notices)
			}
		}

		if err := first.Attach(t.Context(), "room/a", "ada"); !errors.Is(err, segue.ErrNotFound) {
			t.Errorf("attach to a missing process: %v", err)
		}

		v.post(t, owner, 0)

		for i := range 6 { // reconnects at different phases of the timer
			detach := attach([]*seguetest.Node{first, second}[i%2])

			after(grace/4-time.Duration(1+i*i*20)*time.Millisecond, 1)
			detach()
			after(grace-time.Millisecond, 1)
		}

		detach := attach(first)
		attach(first)()
		after(2*grace, 1)
		detach()
		after(grace*3/2+time.Millisecond, 2)
		after(2*grace, 2)

		if d, err := c.Admin().GetProcess(t.Context(), segue.Address{Kind: "room", Key: "a"}); err != nil || len(d.Timers) > 0 {
			t.Errorf("an empty room has the timers %v, %v", d.Timers, err)
		}

		attach(second)
		after(0, 3)
		c.Kill(second)
		after(2*grace, 4)
	})
}

func TestOutageOfTheProcessExpiresNoMember(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		v := oldChat(plenty)
		v.Name, v.DataDir = "only", t.TempDir()
		v.Checkpoint = true
		n := c.Start(v.Config)
		v.post(t, n, 1)

		lines := v.lines.Client()
		lines.Member = "ada"
		follower := record(lines.Follow(t.Context(), connect(t, n), "a", stream.Oldest))
		expectTranscripts(t, c, "1", follower)
		must(t, c.Stop(n))
		c.Advance(5 * grace)

		n = c.Start(v.Config)
		v.post(t, n, 1)
		c.Advance(2 * grace)
		expectTranscripts(t, c, "1 2", follower)

		if s, err := v.summary.Call(t.Context(), n.Node, "a", struct{}{}); err != nil || len(s.Notices) != 1 {
			t.Errorf("notices = %v, %v, want one join", s.Notices, err)
		}
	})
}

func TestMembersStayUnderLoad(t *testing.T) {
	t.Parallel()

	for name, mailbox := range map[string]int{"backlog": 1024, "full mailbox": 20} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				type work struct{}

				c := testcluster.Volatile(seguetest.New(t))
				v := oldChat(plenty, node.WithLimits(handoff.Limits{Mailbox: mailbox}),
					node.On("work", func(*node.Turn, *room[oldLine], work) (struct{}, error) {
						time.Sleep(503 * time.Millisecond)

						return struct{}{}, nil
					}))
				n := c.Start(v.Config)
				v.post(t, n, 0)
				must(t, n.Attach(t.Context(), "room/a", "ada"))

				var callers sync.WaitGroup

				for range 22 {
					callers.Go(func() {
						for began := time.Now(); time.Since(began) < 2*time.Minute; time.Sleep(10 * time.Millisecond) {
							node.Call[struct{}](t.Context(), n.Node, "room/a", work{})
						}
					})
				}

				callers.Wait()

				if s, err := v.summary.Call(t.Context(), n.Node, "a", struct{}{}); err != nil || len(s.Notices) != 1 {
					t.Errorf("notices = %v, %v, want one join", s.Notices, err)
				}
			})
		})
	}
}

func TestAFailureAffectsOnlyItsMember(t *testing.T) {
	t.Parallel()
	failOneMember(t, "panics")
	failOneMember(t, "fails")
}

func failOneMember(t *testing.T, how string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c, v := testcluster.Volatile(seguetest.New(t)), oldChat(plenty)
		n := c.Start(v.Config)

		// All four followers wait for the process to exist, and then join in one batch.
		get(t, n, "a/lines?member=ada")
		get(t, n, "a/lines?member=join-"+how)
		stuck, zoe := get(t, n, "a/lines?member=leave-"+how), get(t, n, "a/lines?member=zoe")

		v.post(t, n, 0)
		c.Advance(3 * grace)
		stuck.Body.Close()
		zoe.Body.Close()
		c.Advance(4 * grace)

		s, err := v.summary.Call(t.Context(), n.Node, "a", struct{}{})
		if err != nil || len(s.Notices) != 4 || s.Notices[3] != (node.PresenceChange{Member: "zoe", Left: true}) {
			t.Errorf("notices = %v, %v, want three joins and zoe's departure", s.Notices, err)
		}
	})
}
