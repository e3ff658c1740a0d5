package host

import (
	"math"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/parking"
)

// sealParked encodes a process as one self-contained record, which the target can store and
// pass on without reading it. It uses the target's version if the state converts to it.
func (h *Host) sealParked(p *process, to image.Audience, env image.Envelope) (handoff.Sealed, error) {
	if !p.HasContainers() || to.AcceptsChunks(&p.kind.Kind) {
		if converted, err := h.encode(p, to, env); err == nil {
			return converted.Root, nil
		}
	}

	parked, err := h.encode(p, image.Opaque(), env)

	// The node is stopping and no checkpoint could hold this state either. Send it as lost, so that its shard
	// moves.
	if err != nil && h.Stopping.Load() && (image.CodecFailed(err) || p.CheckState(math.MaxInt) != nil) {
		h.log.Error("a process cannot be handed over and is lost", "process", p.Addr.String(), "because", err.Error())
		h.driver.Lose(p.shard, p.Addr)

		env.Lost = true
		parked, err = h.encode(p, image.Opaque(), env)
	}

	return parked.Root, err
}

// unreadable reports whether this release knows the kind of a process and fails to decode it.
func (h *Host) unreadable(p *process) bool {
	return p.kind != nil && (p.in != nil || p.Is(image.Parked)) && h.load(p) != nil
}

// noteParked adds a process to h.parked if its state is still undecoded after an attempt to load it.
func (h *Host) noteParked(p *process) {
	r := p.Undecoded()
	if r == nil || h.Holding() {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if !p.dropped && !p.parked {
		p.parked = true
		h.parked.Add(p.shard, p.Addr, parking.Format{
			Kind: p.Addr.Kind, Version: schema.Version(r.Schema), Fingerprint: r.Fingerprint, Unknown: p.kind == nil,
		})
	}
}

// forgetParked undoes noteParked. The caller holds p.mu.
func (h *Host) forgetParked(p *process) {
	if p.parked {
		p.parked = false
		h.parked.Remove(p.shard, p.Addr)
	}
}

// Decoded reports whether a process runs on this node, is idle, and is neither parked nor an unparsed record.
func (h *Host) Decoded(home segue.ShardID, addr segue.Address) (ok bool) {
	h.driver.InspectAt(home, addr, func(r *handoff.Replica) {
		if p, _ := h.procs[home].Get(addr); p != nil && r.Runs(addr) && !r.Works(addr) {
			ok = p.in == nil && !p.Is(image.Parked)
		}
	})

	return ok
}
