//go:build scenarios

package service_test

import (
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// lobby returns a release that rolls itself out under the gate "answers". With a grace of 0, it has no presence.
func lobby(release string, grace time.Duration) node.Config {
	type state struct{ Members node.Members }

	options := []node.KindOption{node.Pure(), node.On("open", func(*node.Turn, *state, struct{}) (struct{}, error) { return struct{}{}, nil })}
	if grace > 0 {
		options = append(options, node.Presence(func(s *state) *node.Members { return &s.Members }, grace, nil))
	}

	return node.Config{
		Release: release, Shards: 2, Kinds: []node.Kind{node.NewKind(schema.MustDefine[state]("lobby", 1), options...)},
		AutoRollout: true, Rollout: node.RolloutPolicy{StageTime: time.Second, Bake: time.Second, Gates: []string{admin.GateAnswers}},
	}
}

func TestPresenceTimerBlocksNoRelease(t *testing.T) {
	t.Parallel()

	for name, next := range map[string]time.Duration{"without presence": 0, "with another grace period": 2 * grace} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := testcluster.Volatile(seguetest.New(t))
				old := c.Start(lobby("1.0.0", grace))

				_, err := node.Ask[struct{}](t.Context(), old.Node, "lobby/a", "open", struct{}{})
				must(t, err)
				must(t, old.Attach(t.Context(), "lobby/a", "ada"))
				c.Start(lobby("1.0.1", next))

				if ro := c.WaitRollout(1); ro.Phase != admin.Completed {
					t.Errorf("rollout = %+v", ro)
				}
			})
		})
	}
}

func TestLargeRoomsGetASampleOfTheReplays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const rooms, inFull = 64, 16

		type peek struct{}

		var runs atomic.Int64

		c := testcluster.Volatile(seguetest.New(t))
		v := oldChat(plenty, node.Query("peek", func(*node.Turn, *room[oldLine], struct{}) (peek, error) {
			runs.Add(1)

			return peek{}, nil
		}))
		old := c.Start(v.Config)

		for i := range rooms {
			_, err := v.say.Call(t.Context(), old.Node, strconv.Itoa(i), say{string(make([]byte, 1000)), 100})
			must(t, err)
		}

		v.Release = "1.0.1"
		c.Start(v.Config)

		for range 2 { // each rehearsal has its own budget
			report := c.CompareAnswers("1.0.1")

			// Each room beyond the first inFull is sampled with a chance of 8%, so in practice fewer than half of those are compared.
			compared := runs.Swap(0) / 2
			if compared < inFull || compared > (rooms+inFull)/2 {
				t.Errorf("the query was compared on %d of %d rooms, want %d and a few more", compared, rooms, inFull)
			}

			var skipped int64

			for _, n := range report.NotCompared {
				if n.Handler == "room.peek" {
					skipped += int64(n.Processes)
				}
			}

			if compared+skipped != rooms {
				t.Errorf("%d rooms were compared and %d are reported as skipped, want %d in all", compared, skipped, rooms)
			}
		}
	})
}
