package turnstats

import (
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/paired"
)

// maxSample limits the error text that a counter keeps, in bytes.
const maxSample = 200

// A runCounter counts the runs of one handler, loader or activation hook on this node.
type runCounter struct {
	byShard *paired.Counter
	failed  atomic.Uint64
	sample  atomic.Pointer[string] // the latest error
	timings timings                // used only for handlers
}

func (c *runCounter) fail(shard segue.ShardID, text string, declared bool) {
	sample := wire.Clip(text, maxSample)
	c.sample.Store(&sample)
	c.failed.Add(1)

	if declared {
		c.byShard.Reject(shard, &sample)
	} else {
		c.byShard.Fail(shard, &sample)
	}
}

func (c *runCounter) read() gate.Runs {
	r := gate.Runs{Succeeded: c.byShard.Succeeded(), Failed: c.failed.Load()}
	if sample := c.sample.Load(); sample != nil {
		r.Sample = *sample
	}

	return r
}

// Runs returns the runs of each handler, loader and activation hook since the node's start.
func (s *Stats) Runs() map[string]gate.Runs {
	runs := make(map[string]gate.Runs, len(s.runs))
	for name, c := range s.counters() {
		runs[name] = c.read()
	}

	return runs
}

// counters returns the counter of each handler, loader and activation hook by name.
func (s *Stats) counters() map[string]*runCounter {
	runs := make(map[string]*runCounter, len(s.runs))

	for _, k := range s.kinds {
		for name, m := range k.Handlers {
			runs[k.Name+"."+name] = s.runs[m.ID]
		}

		if k.Load != nil {
			runs[k.Name+" (loader)"] = s.runs[k.LoadID]
		}

		if k.Activate != nil {
			runs[k.Name+" (activation)"] = s.runs[k.ActivateID]
		}
	}

	return runs
}

func newRunCounters(n int) []*runCounter {
	list := make([]*runCounter, n)
	for i := range list {
		list[i] = &runCounter{byShard: paired.NewCounter()}
	}

	return list
}
