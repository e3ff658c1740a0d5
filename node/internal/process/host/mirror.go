package host

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// MirroredShards returns the shards that this node owns and that should have a mirror.
func (h *Host) MirroredShards() []segue.ShardID {
	if !h.wantsMirrors {
		return nil
	}

	var list []segue.ShardID

	for i := range h.procs {
		shard := segue.ShardID(i)
		h.driver.Inspect(shard, func(r *handoff.Replica) {
			if r.View().Owner == h.self && (h.mirrorEmpty || h.mirrored[i] > 0 || h.mirrorsPassive(r)) {
				list = append(list, shard)
			}
		})
	}

	return list
}

// snapshot records the state if the turn may change it. A mirrored kind needs that too: its mirror may fail at any time.
func (h *Host) snapshot(p *process, e *handoff.Effect, s *image.Snapshot) {
	if p.kind == nil || (!p.kind.Snapshot && (p.kind.Mirrors == 0 || e.Store)) {
		return
	}

	m := p.kind.Handlers[e.Request.Body.Name]
	if (e.Timer != "" || (m != nil && !m.Query)) && h.load(p) == nil && p.State != nil && (p.kind.Snapshot || !s.Reuse(h.images, e)) {
		s.Take(&p.Content)
	}
}

// rollBack restores the state that a process had before a turn that panicked: from its snapshot, the store or its
// mirror. Timers are not rolled back, or a timer whose handler panicked would fire again.
func (h *Host) rollBack(p *process, was *image.Snapshot, e *handoff.Effect, mirror handoff.Peer, res *handoff.Ran) {
	defer was.Close()

	repeated := e.Timer == handoff.RollbackTimer
	if !p.Is(image.Poisoned) || (!res.Damaged && !repeated) {
		return
	}

	from := func(record []byte, err error) error {
		if err != nil {
			return err
		}

		return h.images.RollBack(&p.Content, record)
	}

	err := image.ErrNoCopy
	if p.kind.Snapshot {
		err = was.Restore(h.images, &p.Content)
	}

	if err != nil && e.Store && e.Mode == handoff.Local {
		err = from(h.Stored(p.Addr, e.Ver))
	}

	if err != nil && e.Recall {
		err = from(h.Recall(cmp.Or(e.Standby, mirror).Node, p.Addr, e.Ver))
	}

	if err == nil || (!p.kind.Snapshot && was.Restore(h.images, &p.Content) == nil) {
		res.Detail, res.Damaged = recovered(res.Detail), false

		return
	}

	// With Damaged set, the replica retries the rollback while a store or another node has a copy, and otherwise
	// leaves the process poisoned. Clear it if the only copy was the mirror's and has no state: a retry cannot help.
	res.Damaged = e.Store || !e.Recall || !errors.Is(err, image.ErrNoCopy)

	switch {
	case repeated, res.Failed != "":
	case res.Damaged && (e.Store || e.Recall):
		h.log.Warn("failed to restore a process after a handler panic; will retry", "process", p.Addr.String(), "err", err)
	case was.Taken() || e.Recall:
		h.log.Warn("process is poisoned after a handler panic, because its copy cannot be restored",
			"process", p.Addr.String(), "because", err)
	}
}

// MirroredRecord returns one self-contained record of a process that runs elsewhere. The argument stored
// is its newest whole record, if the protocol holds one. The shard is locked.
func (h *Host) MirroredRecord(
	shard segue.ShardID, addr segue.Address, ver uint64, stored handoff.Sealed, owner handoff.Peer,
) ([]byte, error) {
	switch p, _ := h.procs[shard].Get(addr); {
	case p != nil && p.Assembling():
		if p.in != nil && !p.in.idle() { // waiting could deadlock: the merging worker may need the shard's lock
			return nil, fmt.Errorf("%s: %w", addr, segue.ErrRetry)
		}

		if p.in != nil {
			h.awaitMerged(p, p.in)
		}

		sealed, err := h.images.Assembler(&p.Content).Record(stored, ver)

		return sealed.Bytes, err
	case stored.Bytes != nil:
		return wire.Concat(stored.Bytes), nil // copy, because the buffer is reused
	case p == nil:
		return nil, fmt.Errorf("%s: %w", addr, image.ErrNoCopy)
	default:
		to := image.Store()
		if h.Converts(addr.Kind, owner) { // the local copy is in this release's version, which is too new for the owner
			to = h.images.Peer(owner)
		}

		whole, err := h.encode(p, to, image.Envelope{Ver: ver})

		return whole.Root.Bytes, err
	}
}
