package host

import (
	"maps"
	"reflect"
	"sync/atomic"

	"github.com/segue-cluster/segue/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/percpu"
	"github.com/segue-cluster/segue/internal/wire"
)

// maxSample limits the error text that a counter keeps, in bytes.
const maxSample = 200

// A runCounter counts the runs of one handler, loader or activation hook on this node.
type runCounter struct {
	succeeded *percpu.Values[atomic.Uint64]
	failed    atomic.Uint64
	sample    atomic.Pointer[string] // the latest error
	timings   timings                // of a handler
}

func (c *runCounter) succeed() { c.succeeded.Mine().Add(1) }

func (c *runCounter) fail(text string) {
	sample := wire.Clip(text, maxSample)
	c.sample.Store(&sample)
	c.failed.Add(1)
}

func (c *runCounter) read() gate.Runs {
	r := gate.Runs{Failed: c.failed.Load()}
	if sample := c.sample.Load(); sample != nil {
		r.Sample = *sample
	}

	for n := range c.succeeded.All() {
		r.Succeeded += n.Load()
	}

	return r
}

// counted returns a copy of k with this node's counters and samples. Several nodes may share a definition.
func (h *Host) counted(k *Kind) *Kind {
	counter := func(name string) *runCounter {
		h.runs[name] = &runCounter{succeeded: percpu.New[atomic.Uint64]()}

		return h.runs[name]
	}

	own := *k
	own.Handlers, own.byType = maps.Clone(k.Handlers), map[reflect.Type]*Handler{}

	for name, shared := range k.Handlers {
		m := *shared
		m.runs = counter(k.Name + "." + name)
		m.samples = &samples{}
		own.Handlers[name] = &m
	}

	for t, m := range k.byType {
		own.byType[t] = own.Handlers[m.Name]
	}

	if k.Load != nil {
		own.loads = counter(k.Name + " (loader)")
	}

	if k.Activate != nil {
		own.slots = &activationSlots{}
		own.activations = counter(k.Name + " (activation)")
	}

	return &own
}

// Runs returns the runs of each handler, loader and activation hook since the node's start.
func (h *Host) Runs() map[string]gate.Runs {
	runs := make(map[string]gate.Runs, len(h.runs))
	for name, c := range h.runs {
		runs[name] = c.read()
	}

	return runs
}
