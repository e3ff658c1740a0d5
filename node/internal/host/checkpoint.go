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

	if e.Record.Bytes != nil {
		saved, err = h.images.CheckpointRecord(e.Record, e.Table)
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
