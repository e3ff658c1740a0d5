package durable

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/store"
)

// health holds what is wrong with the store.
type health struct {
	fault atomic.Pointer[error] // why the store accepts no writes

	mu         sync.Mutex // guards the fields below
	unreadable map[segue.ShardID]error
	damaged    map[segue.Address]segue.ShardID
}

// setFault records why the store takes no writes, or with nil that it does. It is not called concurrently.
func (be *backend) setFault(cause error) {
	before := be.health.fault.Load()

	switch {
	case cause == nil && before == nil:
	case cause == nil:
		be.health.fault.Store(nil)
		be.Log.Info("the store has recovered")
		be.Lifecycle.Driver().SetStorageFault("")
	default:
		err := fmt.Errorf("%w: %w", segue.ErrStorage, cause)
		be.health.fault.Store(&err)

		switch wrong := errors.Is(cause, errWrongStore); {
		case wrong && (before == nil || !errors.Is(*before, errWrongStore)):
			be.Log.Error("refusing to use the store; this node stays unready", "err", cause)
		case before == nil:
			be.Log.Error("failed to write to the store; refusing durable writes until it recovers", "err", cause)
		}

		be.Lifecycle.Driver().SetStorageFault(err.Error())
	}
}

// Fault returns an error matching [segue.ErrStorage] while writes fail or a shard cannot be read.
func (be *backend) Fault() error {
	if err := be.health.fault.Load(); err != nil {
		return *err
	}

	be.health.mu.Lock()
	defer be.health.mu.Unlock()

	if len(be.health.unreadable) == 0 {
		return nil
	}

	return be.health.unreadable[slices.Min(slices.Collect(maps.Keys(be.health.unreadable)))]
}

var errUnverified = errors.New("the store has not been reached yet")

// Ready is like [Writer.Fault], but also fails until the store is verified to be this cluster's. After that, an
// outage of a shared store is not an error: it would make all nodes unready, although they can still answer
// queries.
func (w *Writer) Ready() error {
	err := w.Fault()

	switch {
	case !w.verified():
		return cmp.Or(err, errUnverified)
	case w.Store.Shared() && errors.Is(err, store.ErrUnavailable):
		return nil
	}

	return err
}

// Health is like [Writer.Fault], but also fails while the store holds damaged processes.
func (w *Writer) Health() error {
	if err := w.Fault(); err != nil {
		return err
	}

	w.health.mu.Lock()
	defer w.health.mu.Unlock()

	if len(w.health.damaged) == 0 {
		return nil
	}

	return fmt.Errorf("%w (%d in all); check the disk, and see \"segue losses\"", errDamagedProcesses, len(w.health.damaged))
}

var errDamagedProcesses = errors.New("the store holds damaged processes")

// setUnreadable records why a shard cannot be loaded, or clears that if err is nil. It reports whether the shard
// had no error before.
func (h *health) setUnreadable(shard segue.ShardID, err error) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	_, known := h.unreadable[shard]
	h.unreadable[shard] = err
	if err == nil {
		delete(h.unreadable, shard)
	}

	return !known
}

func (h *health) setDamaged(addr segue.Address, home segue.ShardID) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.damaged[addr] = home
}

// replaced notes that a process, or with the zero address a whole shard, was overwritten.
func (h *health) replaced(addr segue.Address, home segue.ShardID) {
	h.mu.Lock()
	defer h.mu.Unlock()

	delete(h.damaged, addr)
	if addr == (segue.Address{}) {
		maps.DeleteFunc(h.damaged, func(_ segue.Address, shard segue.ShardID) bool { return shard == home })
	}
}
