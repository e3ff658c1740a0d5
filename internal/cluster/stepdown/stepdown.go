// Package stepdown lets package cluster end a leadership without a transfer. Package consensus implements that, but cannot
// export it, because its exported names are promised for ever.
package stepdown

import (
	"context"

	"github.com/segue-cluster/segue"
)

// Controls are the operations of one node's Raft.
type Controls struct {
	// Stranded reports whether the leader of a term has failed for Raft's timeout to connect to so many voters that it can commit nothing.
	Stranded func(term uint64) bool
	// Connects reports whether this node can open connections, within Raft's timeout, to enough voters for a quorum.
	// It counts itself, and no other node with the given ID.
	Connects func(ctx context.Context, without segue.NodeID) bool
	// Resign makes the leader of a term fall silent, so that the other voters elect a new one. That takes longer than a
	// transfer, but needs no working link. The node then abstains from campaigning, even if its leadership had already ended.
	Resign func(term uint64)
}

// A Holder lets an exported type embed controls without exposing them.
type Holder struct{ held Controls }

// Hold returns a holder of c.
func Hold(c Controls) Holder { return Holder{held: c} }

func (h *Holder) controls() Controls { return h.held }

// Of returns the controls of a value that embeds a [Holder].
func Of(h interface{ controls() Controls }) Controls { return h.controls() }
