package schema

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// A Residue holds the data that lossy steps removed from a state: for each step, the parts
// that its reverse could not reproduce. It is stored and sent with the state. A release that
// does not have a step carries that step's part undecoded, so that it can be restored later.
//
// A [Mover] updates and applies it if [Ctx] has one. Nil means that nothing was lost. Its
// bytes are part of the wire format and must not be modified.
type Residue []byte

// MaxResidue is the highest residue limit that a kind can set, in bytes. It does not apply to
// [Kind.ForTransfer].
const MaxResidue = wire.MaxRecord / 2

// defaultResidue is the default of [Limits].Residue, in bytes.
const defaultResidue = 1 << 20

// residueExpansion bounds the memory of a decoded residue, per encoded byte.
const residueExpansion = 16

// residueFormat is the first byte of a [Residue]. A residue with another first byte comes from a later release and
// is passed on unchanged.
const residueFormat = 1

// Finalize returns r without the parts that only versions below oldest or above newest need.
// This is irreversible: a state that is later converted to such a version gets the steps'
// defaults.
//
// Unsupported: only Segue's own packages may use it.
func (r Residue) Finalize(oldest, newest Version) (Residue, error) {
	m, err := r.open()
	if err != nil || m == nil {
		return r, err
	}

	m.hops = slices.DeleteFunc(m.hops, func(h crossed) bool {
		return (h.Up && h.From < oldest) || (!h.Up && h.From >= newest)
	})

	return m.seal(wire.MaxState)
}

// MapValues returns r with each encoded value in it replaced by the result of f, in a fixed order. Nodes use it to
// put the time zones back into a stored record that has them in a table.
//
// Unsupported: only Segue's own packages may use it.
func (r Residue) MapValues(f func(value []byte) []byte) (Residue, error) {
	m, err := r.open()
	if err != nil || m == nil {
		return r, err
	}

	for i := range m.hops {
		m.hops[i].Lost.mapValues(f)
	}

	return m.seal(wire.MaxState)
}

func (l *lost) mapValues(f func([]byte) []byte) {
	l.Value = f(l.Value)
	for i := range l.Inner {
		l.Inner[i].mapValues(f)
	}
}

// remains is a decoded [Residue].
type remains struct{ hops []crossed }

// crossed is the data that a state lost in one step. Like [lost], it is part of the wire format.
type crossed struct {
	From Version `msgpack:"f"` // the older version of the step
	Up   bool    `msgpack:"u"` // lost in an upgrade, and so restored in a downgrade
	Lost lost    `msgpack:"l"` // encoded in the step's input version
}

// open decodes r. It returns nil if r has the format of a later release.
func (r Residue) open() (*remains, error) {
	if len(r) == 0 {
		return &remains{}, nil
	}

	if r[0] != residueFormat {
		return nil, nil //nolint:nilnil // a later release's format is unreadable, but not an error
	}

	m := &remains{}
	limits := wire.TransferLimits()
	limits.Depth, limits.Decoded = wire.MaxDepth, max(8*MaxResidue, residueExpansion*len(r))

	if err := wire.Unmarshal(r[1:], &m.hops, limits); err != nil {
		return nil, failure(ClassResidue, fmt.Errorf("the state's residue is corrupt: %w", err))
	}

	return m, nil
}

// seal encodes m, and fails if the result exceeds the given size in bytes.
func (m *remains) seal(most int) (Residue, error) {
	if len(m.hops) == 0 {
		return nil, nil
	}

	b, err := wire.AppendState([]byte{residueFormat}, m.hops)
	if err != nil {
		return nil, failure(ClassResidue, err)
	}

	if len(b) > most {
		return nil, failure(ClassResidue, fmt.Errorf("the residue has %d bytes, at most %d are allowed: raise Limits.Residue with "+
			"schema.WithLimits, or make the step preserve more data", len(b), most))
	}

	return b, nil
}

// has reports whether something was lost in the step from that version.
func (m *remains) has(from Version) bool {
	return slices.ContainsFunc(m.hops, func(h crossed) bool { return h.From == from })
}

// take removes all residue of the step from that version. It returns the part to restore in direction dir, or nil.
func (m *remains) take(from Version, dir Direction) *lost {
	var back *lost

	m.hops = slices.DeleteFunc(m.hops, func(h crossed) bool {
		if h.From == from && h.Up == (dir == Down) {
			back = &h.Lost
		}

		return h.From == from
	})

	return back
}
