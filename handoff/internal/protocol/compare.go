package protocol

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// An owner compares the versions of its processes with those of a target before the commit, and with those of its
// mirror periodically. The node that runs the processes sums them up at one point of the stream that carries their
// writes, and the other node when it reaches that point, so concurrent writes cause no mismatch. See
// docs/internals/mirrors.md#comparing-copies.

// onlyAtMirror describes a loss whose process addresses are unknown.
const onlyAtMirror = "(possibly: writes that only the mirror had)"

// comparisons holds a replica's state for the comparison of copies.
type comparisons struct {
	report func(difference string) // called for each mismatch; may be nil

	differs      bool // mirror: its copy was found to differ from the owner's
	avoidsBlocks bool // owner: the last target's copy differed, so the next one gets each process by itself
}

// OnMismatch makes an owner call report when another copy differs from its own. The function must not block.
func (r *Replica) OnMismatch(report func(difference string)) { r.compared.report = report }

// versions sums the versions of all the replica's processes, in any mode. It scans all but the passive processes, whose
// sums are kept up to date.
func (r *Replica) versions() (sum coverage.Versions) {
	for _, p := range r.procs {
		sum.Add(p.addr, p.ver)
	}

	for addr, e := range r.dir.All(formCompacted | formPacked) {
		sum.Add(addr, e.ver)
	}

	for _, t := range r.dir.passive {
		sum.Merge(t.versions)
	}

	return sum
}

// Audit makes an owner report any process that has vanished from its shard. It returns whether the Raft log has recorded
// all losses that the replica knows of.
func (r *Replica) Audit(out *Effects) bool {
	r.audit(out)

	return len(r.losses.unrecorded) == 0
}

// Compare starts a comparison of an owner's copy with its mirror's. It does nothing until the Raft log has recorded the
// owner's losses, because a mirror that ends retains its copy only for a recorded loss.
func (r *Replica) Compare(out *Effects) {
	// In a swap, the mirror runs turns whose results travel on another stream.
	if !r.mirror.inSync() || (r.role != Owner && !r.session.Pair) || r.admission.shut || !r.Audit(out) {
		return
	}

	r.send(frame.Frame{
		Kind: frame.KindCompare, Shard: r.cfg.Shard, Session: r.mirror.link, Comparison: &frame.Comparison{Owner: r.versions()},
	}, out)
}

// compareTarget starts the comparison for which a commit waits, once every process was sent. A swap needs none,
// because the mirror checks the version of each process that it takes over.
func (r *Replica) compareTarget(out *Effects) {
	if r.role != Flipping || r.source.local > 0 || r.swaps() || (r.Entries() == 0 && r.source.comparing == 0) {
		return
	}

	c := new(frame.Comparison)
	if r.session.Pair {
		c.Owner = r.versions()
	}

	r.source.comparing++
	r.send(frame.Frame{Kind: frame.KindCompare, Names: r.apartNames(), Comparison: c}, out)
}

// compareFromOwner answers COMPARE, at a mirror or a target.
func (r *Replica) compareFromOwner(f *frame.Frame, out *Effects) {
	executes := r.role.target()
	if (executes && f.Session != r.session.ID) || (!executes && !r.follows(f.Session)) {
		return
	}

	c := &frame.Comparison{Owner: f.Comparison.Owner, Copy: r.versions()}

	for _, name := range f.Names { // the local log may not show these quarantines yet
		if addr, err := segue.ParseAddress(name); err == nil {
			ver, _ := r.Version(addr)
			c.Copy.Remove(addr, ver)
		}
	}

	if !executes && c.Copy != c.Owner {
		r.compared.differs, r.disk.covered = true, summary{} // currentAt changes, so the stored coverage must be rewritten
	}

	r.send(frame.Frame{Kind: frame.KindCompared, Shard: f.Shard, Session: f.Session, Comparison: c}, out)
}

// reportUnstored tells the owner at once that this mirror does not hold an update that it has just handled.
func (r *Replica) reportUnstored(p *process, f *frame.Frame, out *Effects) {
	c := new(frame.Comparison)
	c.Owner.Add(p.addr, f.Ver)
	c.Copy.Add(p.addr, p.ver)

	r.send(frame.Frame{Kind: frame.KindCompared, Shard: f.Shard, Session: f.Session, Comparison: c}, out)
}

// comparedAtCopy handles COMPARED, at the owner.
func (r *Replica) comparedAtCopy(f *frame.Frame, out *Effects) {
	switch {
	case r.Mirrored() && f.Session == r.mirror.link:
		r.judgeMirror(f.Comparison, out)
	case f.Session != r.session.ID:
	case r.pairing():
		r.judgeLearner(f.Comparison, out)
	case r.role == Flipping:
		r.judgeTarget(f.Comparison.Copy, out)
	}
}

// judgeMirror ends a mirror whose copy differs from the owner's, so that a pairing replaces that copy. Unless the mirror
// is merely behind, the owner first records a loss, which makes the mirror retain its copy. The host then calls [Replica.Compare]
// again.
func (r *Replica) judgeMirror(c *frame.Comparison, out *Effects) {
	if c.Owner == c.Copy || r.mirror.lost {
		return
	}

	if !r.mirror.disputed {
		r.mismatch("mirror", c)
	}

	behind := c.Owner.Ahead(c.Copy)
	if !behind && !r.mirror.disputed && !r.lossy() {
		r.lose(r.cfg.Self, []string{onlyAtMirror}, out)
	}

	r.mirror.disputed = true

	if behind || len(r.losses.unrecorded) == 0 {
		r.loseMirror("its copy differs from the owner's", out)
	}
}

// judgeLearner lets a pairing commit, or aborts it.
func (r *Replica) judgeLearner(c *frame.Comparison, out *Effects) {
	switch {
	case r.source.learner.lost:
	case c.Owner != c.Copy:
		r.source.learner.lost = true // the commit may be proposed already
		r.rejectCopy("new mirror", c, out)
	default:
		r.source.comparing--
		r.acceptCopy(out)
	}
}

// judgeTarget lets a handoff commit, or aborts it, given the versions that the target holds. The source's own versions
// are comparable, because the target sends the results of all turns that it has counted before it sends COMPARED.
func (r *Replica) judgeTarget(held coverage.Versions, out *Effects) {
	r.source.comparing--
	if r.source.comparing > 0 || r.source.local > 0 { // a process came back, and its quarantine starts another comparison
		return
	}

	switch c := (&frame.Comparison{Owner: r.versions(), Copy: held}); {
	case c.Owner == c.Copy:
		r.acceptCopy(out)
	case c.Copy.Ahead(c.Owner): // an abort would discard the better copy
		r.mismatch("target", c)
		r.acceptCopy(out)
	default:
		r.rejectCopy("target", c, out)
	}
}

func (r *Replica) acceptCopy(out *Effects) {
	r.compared.avoidsBlocks = false
	r.propose(out)
}

func (r *Replica) rejectCopy(holder string, c *frame.Comparison, out *Effects) {
	r.mismatch(holder, c)
	r.compared.avoidsBlocks = true
	r.Retreat(r.session.ID, "the copy of the "+holder+" differs from the owner's", false, out)
}

func (r *Replica) mismatch(holder string, c *frame.Comparison) {
	if r.compared.report != nil {
		r.compared.report(fmt.Sprintf("the owner has %s, the %s %s", &c.Owner, holder, &c.Copy))
	}
}
