package ahead

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/contract"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// lastChance is the remaining time at which a call is no longer held back. Its handler may not need what is leaving.
const lastChance = 500 * time.Millisecond

// briefly is how long the handlers of a shard are held back unless they are known to wait for a callee that is leaving.
const briefly = 3 * time.Second

// AdmitTurn returns an error that matches [segue.ErrRetry] if a handler should rather run on the release to which its shard is
// going. The request is empty for a timer, and expires is zero without a deadline.
func (m *Mover) AdmitTurn(shard segue.ShardID, addr segue.Address, h *kind.Handler, req *handoff.Request, expires int64) error {
	v := m.view.Load()
	if !v.leaving || v.destination == nil {
		return nil
	}

	patient := expires == 0 || time.Duration(expires-m.clock()) >= lastChance

	// Until shards move, nested calls run, so that the turns which are under way can end.
	affected := patient && (req.Callers == "" || v.begun) && v.lost != nil
	reaches := affected && h.Reaches(func(callee *kind.Handler) bool { return v.lost.Affects(callee.FullName) })
	// In a rollback all shards are about to move, so a handler that has hardly run loses little by waiting.
	losesCallee := reaches || (affected && v.returns && !h.Familiar())

	if losesCallee && (!reaches || !h.Waits()) { // its turn is unlikely to fail
		since, _ := m.held.LoadOrStore(shard, m.clock())
		losesCallee = time.Duration(m.clock()-since.(int64)) < briefly
	}

	early := v.awaits(h.FullName, req.Body.Version) || (patient && v.awaits(contract.Reply(h.FullName), req.Want))

	if !losesCallee && !early {
		return nil
	}

	route, quarantined := m.cluster.Route(shard, addr)
	c, p := m.prospect(v.to, shard, route.Owner)

	// The caller of an early request has seen the shard's session, but this node may only have seen its assignment.
	if quarantined || p == Stays || (!losesCallee && p == Wanted) {
		return nil
	}

	m.request(&c, p, shard, route.Owner)

	return fmt.Errorf("%s waits for its shard to move to release %s: %w", h.FullName, v.to, segue.ErrRetry)
}

// awaits reports whether a message or reply has the destination's version, whose fields this release lacks.
func (v *view) awaits(name string, version uint32) bool {
	return v.gained[name] == contract.Fields && version == uint32(v.destination.Heads[name])
}

// Arrives reports whether this node's release is being replaced by one that has a message which it lacks.
func (m *Mover) Arrives(message string) bool { return m.view.Load().gained[message] == contract.Whole }

// Removed reports whether this node's release lacks a message that pages of the one which it replaces may still send.
func (m *Mover) Removed(message string) bool { return m.view.Load().removed[message] == contract.Whole }
