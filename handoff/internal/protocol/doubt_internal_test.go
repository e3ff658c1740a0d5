package protocol

import (
	"slices"
	"testing"
)

// docs/internals/leases.md: source and target may be partitioned together, and both fenced. Their process then
// restarts elsewhere, so a source that may have been fenced holds its replies.
func TestDoubtfulSourcesAnswerNobody(t *testing.T) {
	t.Parallel()

	p := newPair(t)
	p.request(1, 1)
	p.ranAtSource(Ran{Exists: true})
	p.open()
	p.flip()

	answered := func() (list []Ticket) {
		for _, e := range p.sent {
			if e.Kind == EffectReply {
				list = append(list, e.Ticket)
			}
		}

		return list
	}

	p.at.Lease = false
	p.request(2, 2)
	p.carry()
	p.ranAtTarget(Ran{Exists: true})
	p.carry()

	if got, want := answered(), []Ticket{1, 2}; !slices.Equal(got, want) {
		t.Errorf("just without a lease the source answered %d, want %d", got, want)
	}

	p.at.Doubtful = true
	p.request(3, 3)
	p.carry()
	p.ranAtTarget(Ran{Exists: true})
	p.carry()
	p.request(3, 4) // again: the source knows the answer

	if got, want := answered(), []Ticket{1, 2}; !slices.Equal(got, want) {
		t.Errorf("a source that may have been given up answered %d, want %d", got, want)
	}

	p.at.Lease, p.at.Doubtful = true, false
	p.atSource(func(out *Effects) { p.source.Leased(p.at, out) })

	if got, want := answered(), []Ticket{1, 2, 3, 4}; !slices.Equal(got, want) {
		t.Errorf("when it has a lease again it answered %d, want %d", got, want)
	}
}
