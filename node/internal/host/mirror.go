package host

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
)

// WantsMirrors reports whether a kind of this node asks for a mirror.
func (h *Host) WantsMirrors() bool {
	for _, k := range h.Kinds {
		if k.Mirrors > 0 {
			return true
		}
	}

	return false
}

// MirroredShards returns the shards that this node owns and that should have a mirror.
func (h *Host) MirroredShards() []segue.ShardID {
	if !h.WantsMirrors() {
		return nil
	}

	var list []segue.ShardID

	for i := range h.procs {
		shard := segue.ShardID(i)
		h.driver.Inspect(shard, func(r *handoff.Replica) {
			if r.View().Owner == h.self && (h.mirrored[i] > 0 || h.mirrorsPassive(r)) {
				list = append(list, shard)
			}
		})
	}

	return list
}

// ErrNoCopy means that this node does not hold the requested state.
var ErrNoCopy = errors.New("this node has no matching copy of the state")

// rollBack gives a process that was whole before a turn, and is not now, back the state that it
// had: from its snapshot, the store or its mirror.
func (h *Host) rollBack(p *process, was *snapshot, e *handoff.Effect, mirror handoff.Peer, res *handoff.Ran) {
	defer was.end()

	mirrored := e.Mode == handoff.Local && e.Seal && p.large == nil
	stored := e.Mode == handoff.Local && e.Store

	if !was.whole || p.poisoned() == "" || was.root == nil && !mirrored && !stored {
		return
	}

	err := was.restore(p)
	if err != nil && stored {
		err = h.restoreFromStore(p, e.Ver)
	}

	if err != nil && mirrored {
		err = h.restoreFromMirror(p, cmp.Or(e.Standby, mirror), e.Ver)
	}

	if err != nil {
		h.log.Warn("process lost its state after a handler panic", "process", p.addr.String(), "because", err)

		return
	}

	res.Detail = recovered(res.Detail)
}

// restoreFromMirror gives a process back the state that its mirror has.
func (h *Host) restoreFromMirror(p *process, mirror handoff.Peer, ver uint64) error {
	record, err := h.Recall(mirror.Node, p.addr, ver)
	if err != nil {
		return err
	}

	return h.putBack(p, handoff.Sealed{Bytes: record})
}

// putBack makes a process from a record of itself. Its timers are as they are: the one
// whose turn panicked would do so again.
func (h *Host) putBack(p *process, s handoff.Sealed) error {
	r, err := s.Record(h.now())
	if err != nil {
		return fmt.Errorf("its record: %w", err)
	}

	attachZones(&r, nil)

	poisoned := p.carried
	p.record, p.carried = &r, nil

	if err = h.load(p); err == nil && p.state == nil {
		err = ErrNoCopy
	}

	if err != nil {
		p.state, p.record, p.carried = nil, nil, poisoned
	}

	return err
}

// MirroredRecord returns one self-contained record of a process that runs elsewhere. The argument stored
// is its newest whole record, if the protocol holds one. The shard is locked.
func (h *Host) MirroredRecord(shard segue.ShardID, addr segue.Address, ver uint64, stored handoff.Sealed) ([]byte, error) {
	p, _ := h.procs[shard].Get(addr)

	switch {
	case p != nil && p.large != nil && p.large.in != nil:
		in := p.large.in
		if !in.idle() { // its worker may need the shard's lock
			return nil, fmt.Errorf("%s: %w", addr, segue.ErrRetry)
		}

		h.takeAll(p, in)

		if in.err != nil {
			return nil, in.err
		}

		// The mirror's own entry must stay ready for further changes.
		p = &process{addr: addr, shard: shard, kind: p.kind, large: &large{in: &inbound{
			state: in.state, foreign: in.foreign, root: in.root, hash: in.hash,
		}}}
		if stored.Bytes != nil {
			p.sealed = &stored
		}

		defer h.discard(p)

		if err := h.load(p); err != nil {
			return nil, err
		}
	case stored.Bytes != nil:
		return wire.Concat(stored.Bytes), nil // its memory is used again
	case p == nil:
		return nil, fmt.Errorf("%s: %w", addr, ErrNoCopy)
	}

	to := handoff.Peer{}
	if p.kind != nil && p.kind.layout != nil {
		to = opaquePeer()
	}

	sealed, _, err := h.sealAll(p, to, &handoff.Effect{Ver: ver})

	return sealed.Bytes, err
}

// idle reports whether no worker is merging.
func (in *inbound) idle() bool {
	in.mu.Lock()
	defer in.mu.Unlock()

	return in.busy == nil
}
