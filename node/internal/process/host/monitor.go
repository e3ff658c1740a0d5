package host

import (
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// WorkerLabel is the profiler label that holds the ID of a worker on its goroutine.
const WorkerLabel = "segue.worker"

// Functions that show in a goroutine profile.
const (
	TurnFrame   = framePrefix + "(*Host).turn+"          // of each turn
	WorkerFrame = framePrefix + "(*workers).work+"       // of each worker
	InlineFrame = framePrefix + "(*Host).RequestInline+" // of a turn on its caller's goroutine

	framePrefix = "github.com/segue-cluster/segue/node/internal/process/host."
)

// Running returns the turns that have run for at least some time.
func (h *Host) Running(least time.Duration) (list []handoff.Busy) {
	for shard := range h.working {
		if h.working[shard].Load() > 0 {
			list = append(list, h.driver.BusyIn(segue.ShardID(shard), least)...)
		}
	}

	return list
}

// Workers returns the ID of the worker that runs a turn of each process.
func (h *Host) Workers() map[segue.Address]string { return h.work.assignments() }

// StillDue reports whether a refused timer or activation (see [Observer].Deferred) still waits on this node.
func (h *Host) StillDue(addr segue.Address, timer string) (due bool) {
	shard := segue.ShardOf(addr, uint32(len(h.procs)))

	h.driver.InspectAt(shard, addr, func(r *handoff.Replica) {
		p, _ := h.procs[shard].Get(addr)
		if p == nil || !r.Runs(addr) {
			return
		}

		h.residents[shard].mu.Lock()
		defer h.residents[shard].mu.Unlock()

		p.mu.Lock()
		defer p.mu.Unlock()

		if t := p.timers[timer]; t != nil {
			due = t.due <= h.now()
		} else if stay := h.residents[shard].of(p); stay != nil && timer == arrivalTimer {
			due = stay.state == nil
		}
	})

	return due
}

// A poisonIndex tracks the poisoned processes. The zero value is empty.
type poisonIndex struct {
	reasons syncmap.Map // *process -> string; [Host.Poisoned] removes the entries that were dropped
	used    atomic.Bool // reasons has ever had an entry
}

// update records whether p is poisoned. The caller must have exclusive access to p's content.
func (x *poisonIndex) update(p *process) {
	if p.Is(image.Poisoned) {
		x.used.Store(true)
		x.reasons.Store(p, p.PanicText())
	} else if x.used.Load() {
		x.reasons.Delete(p)
	}
}

// Poisoned returns the text of the panic for each poisoned process that runs on this node.
func (h *Host) Poisoned() map[segue.Address]string {
	reasons := map[segue.Address]string{}

	for key, reason := range h.poisoned.reasons.Range {
		p := key.(*process)

		h.driver.InspectAt(p.shard, p.Addr, func(r *handoff.Replica) {
			if current, _ := h.procs[p.shard].Get(p.Addr); current != p {
				h.poisoned.reasons.Delete(p)
			} else if r.Runs(p.Addr) {
				reasons[p.Addr] = reason.(string)
			}
		})
	}

	return reasons
}

// DeadLetterCounts counts the dead letters of each process that runs on this node.
func (h *Host) DeadLetterCounts() map[segue.Address]int {
	counts := map[segue.Address]int{}

	for addr, encoded := range h.DeadLetters.All() {
		h.driver.InspectAt(segue.ShardOf(addr, uint32(len(h.procs))), addr, func(r *handoff.Replica) {
			if r.Runs(addr) {
				counts[addr] = wire.ListLen(encoded)
			}
		})
	}

	return counts
}
