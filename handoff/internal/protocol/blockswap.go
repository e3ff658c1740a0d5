package protocol

import (
	"crypto/sha256"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
)

// In an exchange with the mirror, a block replaces one SWAPBACK for each member. A member then has
// only its version, its idle time and, in place of a state, the hash of what the mirror got last.

// swaps reports whether the session is an exchange with the mirror.
func (r *Replica) swaps() bool { return r.mirrored() && !r.session.Pair }

// checkCopies accepts the members of which this mirror has a copy that is ready to run.
func (r *Replica) checkCopies(a *Arrival) {
	a.checked.hash, a.checked.swap = sha256.Sum256(a.received), true
	a.checked.idle = make([]time.Duration, len(a.Block.Keys))

	for i, rest := 0, a.received; i < len(a.Block.Keys); i++ {
		m, size := frame.NextMember(rest, a.Block.Extended)
		rest = rest[size:]

		p := r.procs[segue.Address{Kind: a.Block.Kind, Key: a.Block.Keys[i]}]
		if p != nil && p.mode == Mirror && p.ver == m.Ver && p.runnable(m.State) {
			c, _ := m.Contents() // otherwise its idle time is unknown
			a.checked.members[i].size, a.checked.idle[i] = uint32(size), c.Idle
		}
	}
}

// runnable reports whether the host or the store has the state of a mirrored process, without a
// record that awaits decoding. Passivation forgets the hash.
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
