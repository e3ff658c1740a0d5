// Package mistyped misuses handles. Exactly the lines with a "want" comment must fail to compile.
package mistyped

import (
	"context"

	"github.com/segue-cluster/segue/client"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	room  struct{ Votes int }
	user  struct{ Name string }
	vote  struct{ Points int }
	tally struct{ Points int }
)

var (
	Room  = schema.MustDefine[room]("room", 1)
	Vote  = node.Declare[vote, tally](Room, "vote")
	Tally = node.DeclareQuery[vote, tally](Room, "tally")
)

func right(ctx context.Context, n *node.Node, c *client.Client, t *node.Turn, r *room) (tally, error) {
	Vote.On(func(*node.Turn, *room, vote) (tally, error) { return tally{}, nil })
	Vote.Send(t, "a", vote{})
	Vote.After(t, r, "a", 0, vote{})
	Tally.Watch(ctx, n, "a", vote{})
	Vote.Method().Call(ctx, c, "a", vote{})

	return Vote.Call(ctx, n, "a", vote{})
}

func wrongKind(t *node.Turn, u *user, handler func(*node.Turn, *user, vote) (tally, error)) {
	Vote.On(handler)                 // want cannot use handler
	Tally.On(handler)                // want cannot use handler
	Vote.After(t, u, "a", 0, vote{}) // want as *room value
	Vote.Every(t, u, "a", 0, vote{}) // want as *room value
}

func wrongMessage(ctx context.Context, n *node.Node, c *client.Client, t *node.Turn, r *room, handler func(*node.Turn, *room, tally) (tally, error)) {
	Vote.On(handler)                         // want cannot use handler
	Vote.Call(ctx, n, "a", tally{})          // want as vote value
	Vote.CallOnce(ctx, n, "1", "a", tally{}) // want as vote value
	Vote.Send(t, "a", tally{})               // want as vote value
	Vote.After(t, r, "a", 0, tally{})        // want as vote value
	Vote.Every(t, r, "a", 0, tally{})        // want as vote value
	Vote.Method().Call(ctx, c, "a", tally{}) // want as vote value
	Tally.Call(ctx, n, "a", tally{})         // want as vote value
	Tally.Watch(ctx, n, "a", tally{})        // want as vote value
}

func wrongReply(ctx context.Context, n *node.Node, c *client.Client, handler func(*node.Turn, *room, vote) (vote, error)) (v vote) {
	Vote.On(handler)                               // want cannot use handler
	v, _ = Vote.Call(ctx, n, "a", vote{})          // want as vote value
	v, _ = Tally.Call(ctx, n, "a", vote{})         // want as vote value
	v, _ = Vote.Method().Call(ctx, c, "a", vote{}) // want as vote value

	for v = range Tally.Watch(ctx, n, "a", vote{}) { // want as vote value
	}

	return v
}

func wrongUse(ctx context.Context, n *node.Node, t *node.Turn) {
	Vote.Watch(ctx, n, "a", vote{}) // want Vote.Watch undefined
	Tally.Send(t, "a", vote{})      // want Tally.Send undefined
}
