package paired

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// A Status is the result of a search for a regression.
type Status uint8

// The results, by severity.
const (
	None      Status = iota
	Doubtful         // the bad runs are too few, or from too few callers
	Suspected        // the next samples will confirm or refute it
	Proven
	Final // proven, and no later sample can refute it
)

// A Cause is what an entry point has more of on the new release.
type Cause uint8

// The causes.
const (
	Slowness   Cause = iota
	Rejections       // or unusual responses
	Failures
	Hangs
	Panics
)

// A Finding is a regression of one entry point.
type Finding struct {
	Name   string // as in a [Reading]
	Status Status
	Cause  Cause
	Why    string

	class  Class
	excess float64
}

// Findings are sorted by severity, the worst first.
type Findings []Finding

// Worst returns the first finding, or the zero value.
func (f Findings) Worst() Finding {
	if len(f) == 0 {
		return Finding{}
	}

	return f[0]
}

// findings examines each entry point.
func (c *Comparison) findings(examine func(*entry, surroundings) Finding) (list Findings) {
	ofHandlers := sync.OnceValue(func() disturbance { return c.outage(false) })
	ofAll := sync.OnceValue(func() disturbance { return c.outage(true) })

	for _, e := range c.sorted {
		env := surroundings{alone: c.stage.Alone, overdue: c.stage.Overdue, users: &c.users, outage: ofAll}
		if e.class == Handler {
			env.outage = ofHandlers
		}

		if f := examine(e, env); f.Status != None {
			f.Name, f.class = e.name, e.class
			list = append(list, f)
		}
	}

	slices.SortStableFunc(list, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Status, a.Status), cmp.Compare(b.Cause, a.Cause),
			cmp.Compare(a.class, b.class), cmp.Compare(b.excess, a.excess))
	})

	return list
}

func percent(share float64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.2f", 100*share), "0"), ".") + "%"
}
