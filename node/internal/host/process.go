package host

import (
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// process is one process as this node hosts it. Its state is touched only by the
// one piece of work that the protocol allows at a time; the protocol's own view
// of it is in the replica of its shard.
type process struct {
	addr segue.Address
	kind *Kind // nil: this release does not know it, the record is kept as it is

	state   any             // *S; nil if there is none or it is still encoded, or in record
	encoded string          // the state in the version of this release, until somebody needs it
	record  *handoff.Record // not decoded yet, or parked
	sealed  *handoff.Sealed // not opened yet
	carried *handoff.Record // what came with the state and goes on with it, see also poison; nil for nothing
	large   *large          // nil unless the state travels in pieces

	mu       sync.Mutex // guards the fields below: timers fire from outside
	timers   map[string]*timer
	alarm    *timer // wakes a passive process, whose entry has nothing else
	dropped  bool
	indexed  bool // in the [DeadIndex]
	resends  bool // in the [resendIndex]
	unopened bool // counted there
	parked   bool // listed in the host's registry of parked processes

	// Not guarded; here they take no room of their own.

	kept    bool // it came from a node that cannot read it
	orphan  bool // the node that it comes from died, and nobody has looked at its risks yet
	fetched bool // its record came from the store, where it was passive
	shard   segue.ShardID
	used    uint32 // the host's tick at its last use, 0 for never; guarded by the lock of its shard
}

// metadata returns the record with what goes on beside the state, nil if there is nothing.
func (p *process) metadata() *handoff.Record {
	if p.record != nil {
		return p.record
	}

	return p.carried
}

// amend changes what goes on beside the state.
func (p *process) amend(change func(r *handoff.Record)) {
	var r handoff.Record
	if before := p.metadata(); before != nil {
		r = *before
	}

	change(&r)

	switch {
	case p.record != nil:
		p.record = &r
	case len(r.Residue)+len(r.Outbox)+len(r.Ext) == 0:
		p.carried = nil
	default:
		p.carried = &r
	}
}

// forgetResidue drops what other releases kept of a state that has ended: it is
// not that of the next one.
func (p *process) forgetResidue() {
	if p.carried != nil {
		rest := *p.carried
		rest.Residue, p.carried = nil, &rest
	}
}

// poison notes why the process cannot go on: a handler panicked. Its record will say
// so, too.
func (p *process) poison(why string) {
	var r handoff.Record
	if p.carried != nil {
		r = *p.carried
	}

	r.Ext, p.carried = marked(r.Ext, extPoisoned, why), &r
}

// poisoned returns why the process cannot go on, "" if it can.
func (p *process) poisoned() string {
	if p.carried == nil {
		return ""
	}

	return string(p.carried.Ext[extPoisoned])
}

// exists reports whether the process has a state.
func (p *process) exists() bool {
	return p.state != nil || p.encoded != "" || p.record != nil && p.record.Codec != handoff.CodecNone
}

// mirrors returns how many mirrors the kind of the process asks for.
func (p *process) mirrors() int {
	if p.kind == nil {
		return 0
	}

	return p.kind.Mirrors
}

func (p *process) timerCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()

	return len(p.timers)
}

func (p *process) hasTimer(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.timers[id] != nil
}
