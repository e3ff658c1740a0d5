package protocol

import (
	"crypto/sha256"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
)

// In a swap, the mirror already has the states. One block then cuts over many processes, each of which would
// otherwise need its own SWAPBACK frame. A member of the block has only its version, its idle time and, in place
// of a state, the hash of the last record sent to the mirror.

// swaps reports whether the session is a swap: a handoff to the shard's mirror.
func (r *Replica) swaps() bool { return r.Mirrored() && !r.session.Pair }

// checkCopies accepts the members of which this mirror has a copy that is ready to run.
func (r *Replica) checkCopies(a *Arrival) {
	a.checked.hash, a.checked.swap = sha256.Sum256(a.received), true
	a.checked.idle = make([]time.Duration, len(a.Block.Keys))

	for i, rest := 0, a.received; i < len(a.Block.Keys); i++ {
		m, size := frame.NextMember(rest)
		rest = rest[size:]

		p := r.procs[segue.Address{Kind: a.Block.Kind, Key: a.Block.Keys[i]}]
		if p != nil && p.mode == Mirror && p.ver == m.Ver && p.runnable(m.State) && !r.needsCheck(p) && p.addr != r.passive.forgot {
			c, _ := m.Contents() // after an error, the idle time stays 0 (unknown)
			a.checked.members[i].size, a.checked.idle[i] = uint32(size), c.Idle
		}
	}
}

// runnable reports whether the mirror's copy of p can run without decoding a received record first, and matches
// the owner's hash. A passive process keeps no hash, so that comparison is skipped for it.
func (p *process) runnable(hash []byte) bool {
	return p.exists && p.broken == "" && p.stored == nil && !p.merged && (p.disk&passive != 0 || string(hash) == string(p.flip[:]))
}

// takeCopy makes a process that [Replica.checkCopies] has accepted execute here.
func (r *Replica) takeCopy(p *process, idle time.Duration, at Moment, out *Effects) {
	p.mode = Exec
	r.inherit(p)

	if p.disk&passive == 0 {
		out.add(Effect{Kind: EffectRestore, Process: p.addr, Idle: idle})
	}

	r.target.count(0, p.flip)
	r.start(p, at, out)
}
