package host

import (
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
