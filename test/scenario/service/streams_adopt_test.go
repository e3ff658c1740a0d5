//go:build scenarios

package service_test

import (
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/stream"
)

func TestAddingAStreamAndRollingBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		type (
			before struct{ Said int64 }
			after  struct {
				Said    int64
				Lines   node.EventLog[oldLine]
				Members node.Members
			}
		)

		state := schema.MustDefine[after]("room", 2,
			schema.Lens(1, "Rooms are live.", schema.Add("Lines", node.EventLog[oldLine]{}), schema.Add("Members", node.Members{})))
		lines := node.DeclareStream[oldLine](state, "lines")

		c.Start(node.Config{Release: "1.0.0", Shards: 2, Kinds: []node.Kind{node.NewKind(schema.MustDefine[before]("room", 1),
			node.On("say", func(*node.Turn, *before, say) (struct{}, error) { return struct{}{}, nil }))}})

		n := c.Start(node.Config{Release: "2.0.0", Shards: 2, Kinds: []node.Kind{node.NewKind(state,
			lines.In(func(r *after) *node.EventLog[oldLine] { return &r.Lines }, plenty),
			node.Presence(func(r *after) *node.Members { return &r.Members }, grace, nil),
			node.On("say", func(t *node.Turn, r *after, _ say) (struct{}, error) {
				r.Said++

				return struct{}{}, lines.Append(t, r, oldLine{N: r.Said})
			}))}})
		post := func() {
			_, err := node.Call[struct{}](t.Context(), n.Node, "room/a", say{})
			must(t, err)
		}

		post()

		follower := record(lines.Follow(t.Context(), n.Node, "a", stream.Oldest))
		expectTranscripts(t, c, "not_yet_served", follower)
		c.Rollout("2.0.0")
		must(t, n.Attach(t.Context(), "room/a", "ada"))
		post()
		expectTranscripts(t, c, "not_yet_served 1", follower)
		c.Undo()
		post()
		c.Advance(4 * grace)

		if s, err := c.Admin().Status(t.Context()); err != nil || s.Health != admin.Healthy {
			t.Errorf("after the rollback the cluster is %s: %q, %v", s.Health, s.Reasons, err)
		}

		if dead, err := c.Admin().DeadLetters(t.Context(), "room/a"); err != nil || len(dead.Letters) > 0 {
			t.Errorf("dead letters after the rollback: %+v, %v", dead, err)
		}

		c.Rollout("2.0.0")
		post()
		expectTranscripts(t, c, "not_yet_served 1 not_yet_served 2", follower)
	})
}
