package host

import (
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/checkpoint"
	"github.com/segue-cluster/segue/node/internal/image"
)

// Export encodes a process for a later start of this node. The lock of its shard is held.
func (h *Host) Export(e *handoff.Effect) checkpoint.Process {
	var (
		saved image.Image
		err   error
	)

	if record := e.Record; record.Bytes != nil {
		if p, _ := h.procs[e.Shard].Get(e.Process); p != nil && p.Assembling() { // a mirror's record builds on chunks
			record = handoff.Sealed{Ver: e.Ver}
			record.Bytes, err = h.MirroredRecord(e.Shard, e.Process, e.Ver, e.Record, h.self)
		}

		if err == nil {
			saved, err = h.images.CheckpointRecord(record, e.Table)
		}
	} else {
		p := h.proc(e)
		if p.State == nil { // encoding may decode it, and all states together might not fit
			defer p.Repack()
		}

		saved, err = h.encode(p, image.Checkpoint(), envelopeOf(e))
	}

	if err != nil { // the other processes must still be saved
		h.log.Error("failed to checkpoint a process; its state is lost", "process", e.Process.String(), "because", err)

		return checkpoint.Process{Address: e.Process.String(), Ver: e.Ver}
	}

	return checkpoint.Process{
		Address: e.Process.String(),
		Ver:     saved.Root.Ver,
		Record:  saved.Root.Bytes,
		Pieces:  saved.Chunks,
		Idle:    h.IdleTime(e.Process),
	}
}
