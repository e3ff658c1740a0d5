package host

import (
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// Export encodes a process for a later start of this node. The lock of its shard is held.
func (h *Host) Export(e *handoff.Effect) checkpoint.Process {
	var (
		saved image.Image
		err   error
	)

	if e.Record.Bytes != nil {
		saved, err = h.copyImage(e)
	} else {
		p := h.proc(e)
		if p.State == nil { // encoding may decode a packed state, and all decoded states might not fit in memory
			defer p.Repack()
		}

		saved, err = h.encode(p, image.Checkpoint(), envelopeOf(e))
	}

	if err != nil { // the other processes must still be saved
		h.log.Error("failed to checkpoint a process; its state is lost", "process", e.Process.String(), "because", err)

		return checkpoint.Process{Address: e.Process.String(), Ver: e.Ver}
	}

	return h.exported(e, saved)
}

// ExportCopy is [Host.Export] for a process that runs elsewhere, while the driver may still be running.
func (h *Host) ExportCopy(e *handoff.Effect) (checkpoint.Process, error) {
	saved, err := h.copyImage(e)

	return h.exported(e, saved), err
}

// copyImage returns the checkpoint image of a process that runs elsewhere.
func (h *Host) copyImage(e *handoff.Effect) (_ image.Image, err error) {
	record := e.Record

	if p, _ := h.procs[e.Shard].Get(e.Process); record.Bytes == nil || (p != nil && p.Assembling()) { // the record builds on chunks
		record = handoff.Sealed{Ver: e.Ver}

		record.Bytes, err = h.MirroredRecord(e.Shard, e.Process, e.Ver, e.Record, h.self)
		if err != nil {
			return image.Image{}, err
		}
	}

	return h.images.CheckpointRecord(record, e.Table)
}

func (h *Host) exported(e *handoff.Effect, saved image.Image) checkpoint.Process {
	return checkpoint.Process{
		Address: e.Process.String(),
		Ver:     saved.Root.Ver,
		Record:  saved.Root.Bytes,
		Pieces:  saved.Chunks,
		Idle:    h.IdleTime(e.Process),
	}
}
