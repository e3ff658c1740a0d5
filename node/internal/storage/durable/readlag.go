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

func (be *backend) beginRead() {
	if be.awaited.count.Load() == 0 {
		be.awaited.progress.Store(be.Lifecycle.Clock())
	}

	be.awaited.count.Add(1)
}

func (be *backend) endRead() {
	be.awaited.progress.Store(be.Lifecycle.Clock())
	be.awaited.count.Add(-1)
}

// ReadLag returns for how long reads of processes have been pending while none has ended.
func (be *backend) ReadLag() time.Duration {
	if be.awaited.count.Load() == 0 {
		return 0
	}

	return time.Duration(be.Lifecycle.Clock() - be.awaited.progress.Load())
}
