package paired

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue/internal/text/phrase"
)

// nearlyHung is the duration from which a run on the old release excuses a hang of its handler on the new one.
const nearlyHung = 3 * time.Second

// Faults counts the outcomes of a handler that need no statistical test. It is part of the wire format.
type Faults struct {
	Known  bool   `msgpack:"k,omitempty"` // false from Segue 0.4.0, which counts faults only as failures
	Panics uint64 `msgpack:"p,omitempty"`
	Hangs  uint64 `msgpack:"h,omitempty"`
	Panic  string `msgpack:"t,omitempty"` // the text of the latest panic
}

func (f Faults) plus(o Faults) Faults {
	f.Known = f.Known || o.Known
	f.Panics += o.Panics
	f.Hangs += o.Hangs

	if o.Panics > 0 {
		f.Panic = o.Panic
	}

	return f
}

func (f Faults) since(earlier Faults) Faults {
	f.Panics -= min(f.Panics, earlier.Panics)
	f.Hangs -= min(f.Hangs, earlier.Hangs)

	return f
}

// Panic counts a panic. The run itself is counted by [Counter.Fail].
func (c *Counter) Panic(text string) {
	c.panicText.Store(&text)
	c.panics.Add(1)
}

// Hang counts a turn that does not return.
func (c *Counter) Hang() { c.hangs.Add(1) }

func (c *Counter) faults() Faults {
	return Faults{Known: true, Panics: c.panics.Load(), Hangs: c.hangs.Load(), Panic: *allocated(&c.panicText)}
}

// newFault looks for a handler that panics or hangs only on the new release.
func (c *Comparison) newFault() (status Status, why string) {
	for _, name := range c.names {
		switch h := c.handlers[name]; {
		case h.oldFailed && !h.oldFaults.Known: // any of those failures may have been a fault
		case h.faults.Panics > 0 && h.oldFaults.Panics == 0:
			status = Proven
			if c.alone {
				status = Final
			}

			return status, fmt.Sprintf("%s had %s on the new release, and none on the old: %q",
				display(name), phrase.Plural(h.faults.Panics, "panic", "panics"), h.faults.Panic)
		case h.faults.Hangs > 0 && h.oldFaults.Hangs == 0 && !c.controlHung && h.pooled.at(slower+lastEdgeBelow(nearlyHung)) == 0:
			status = Proven
			why = fmt.Sprintf("%s had %s on the new release, and none on the old",
				display(name), phrase.Plural(h.faults.Hangs, "hung turn", "hung turns"))
		}
	}

	return status, why
}
