package durable

import (
	"sync/atomic"
	"time"
)

// pendingReads tracks the reads of single processes, for which calls wait.
type pendingReads struct {
	count    atomic.Int64
	progress atomic.Int64 // by the node's clock, when a read last ended, or began while none was pending
}

func (w *Writer) beginRead() {
	if w.awaited.count.Load() == 0 {
		w.awaited.progress.Store(w.Lifecycle.Clock())
	}

	w.awaited.count.Add(1)
}

func (w *Writer) endRead() {
	w.awaited.progress.Store(w.Lifecycle.Clock())
	w.awaited.count.Add(-1)
}

// ReadLag returns for how long reads of processes have been pending while none has ended.
func (w *Writer) ReadLag() time.Duration {
	if w.awaited.count.Load() == 0 {
		return 0
	}

	return time.Duration(w.Lifecycle.Clock() - w.awaited.progress.Load())
}
