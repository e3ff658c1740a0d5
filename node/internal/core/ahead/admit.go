package ahead

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/contract"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// lastChance is the remaining time at which a call is no longer held back. Its handler may not need what is leaving.
const lastChance = 500 * time.Millisecond

// AdmitTurn returns an error that matches [segue.ErrRetry] if a handler should rather run on the release to which its shard is
// going. The request is empty for a timer, and expires is zero without a deadline.
func (m *Mover) AdmitTurn(shard segue.ShardID, addr segue.Address, h *kind.Handler, req *handoff.Request, expires int64) error {
	v := m.view.Load()
	if !v.leaving || (expires != 0 && time.Duration(expires-m.clock()) < lastChance) {
		return nil
	}

	// A nested call is not held for its callees: its caller's turn may be what the move waits for.
	waits := req.Callers == "" && v.lost != nil && h.Reaches(func(callee *kind.Handler) bool { return v.lost.Affects(callee.FullName) })

	if req.Callers != "" && v.gained != nil {
		waits = (v.gained[h.FullName] != contract.Nothing && newer(req.Body.Version, h.Message)) ||
			(v.gained[contract.Reply(h.FullName)] != contract.Nothing && newer(req.Want, h.Reply))
	}

	if !waits {
		return nil
	}

	route, quarantined := m.cluster.Route(shard, addr)
	if p, _ := m.request(v.to, shard, route.Owner); p == Stays || quarantined {
		return nil
	}

	return fmt.Errorf("%s waits for its shard to move to release %s: %w", h.FullName, v.to, segue.ErrRetry)
}

func newer(version uint32, own *codec.Schema) bool {
	return version > 0 && (own == nil || version > uint32(own.Head()))
}

// Arrives reports whether this node's release is being replaced by one that has a message which it lacks.
func (m *Mover) Arrives(message string) bool { return m.view.Load().gained[message] == contract.Whole }
