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
	// Known is set in every response, and not read.
	//
	// Kept for 0.7.0: without it, that release excuses the panics and hangs of any entry point that has ever failed.
	Known bool `msgpack:"k,omitempty"`

	Panics uint64 `msgpack:"p,omitempty"`
	Hangs  uint64 `msgpack:"h,omitempty"`
	Panic  string `msgpack:"t,omitempty"` // the text of the latest panic
}

func (f Faults) plus(o Faults) Faults {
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
	return Faults{Panics: c.panics.Load(), Hangs: c.hangs.Load(), Panic: *allocated(&c.panicText)}
}

// newFault looks for panics and hung turns that an entry point has only on the new release.
func (c *Comparison) newFault(e *entry) Finding {
	switch {
	case e.faults.Panics > 0 && !c.mayHavePanicked(e):
		f := Finding{Status: Proven, Cause: Panics, Why: fmt.Sprintf("%s had %s on the new release, and none on the old: %q",
			Display(e.name), phrase.Plural(e.faults.Panics, "panic", "panics"), e.faults.Panic)}
		if c.stage.Alone {
			f.Status = Final
		}

		return f
	case e.faults.Hangs > 0 && e.oldFaults.Hangs == 0 && !c.controlHung && e.byKey.pooled.count(over(lastEdgeBelow(nearlyHung))) == 0:
		return Finding{Status: Proven, Cause: Hangs, Why: fmt.Sprintf("%s had %s on the new release, and none on the old",
			Display(e.name), phrase.Plural(e.faults.Hangs, "hung turn", "hung turns"))}
	}

	return Finding{}
}

// mayHavePanicked reports whether an entry point has panicked on the old release, or may have done so before it had a name.
func (c *Comparison) mayHavePanicked(e *entry) bool {
	if e.class == Handler || !e.added() {
		return e.oldFaults.Panics > 0
	}

	unnamed := c.entries[Route.Name(Unnamed)]

	return unnamed != nil && unnamed.oldFaults.Panics > 0
}
