package image

import (
	"encoding/binary"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/wire"
)

// extProvenance is the note with a [Provenance]. Its name is stored. It has the prefix of timers' periods, as a [Stamp] does.
const extProvenance = "period/\x00provenance"

// A Provenance names the copy from which the state of a process stems. Each process of a retained copy has one, and so
// does a running process that resumed from a rewound store or from a retained copy. It is a disk and wire format.
type Provenance struct {
	Log      uint64            `msgpack:"l"` // see [LogID]
	Position coverage.Position `msgpack:"p"` // of the copy
	Ver      uint64            `msgpack:"v"` // of the process in the copy
	// Holder had the copy in memory, or was the last owner to write to the store. It is 0 if unknown.
	Holder segue.Incarnation `msgpack:"h,omitempty"`

	// Epoch and Untouched are zero in a retained copy. Untouched is a version instead of a flag, so that a write is detected
	// even if it is made by a version of Segue that does not know this note.

	Epoch     segue.Epoch `msgpack:"e,omitempty"` // the epoch in which the process resumed
	Untouched uint64      `msgpack:"u,omitempty"` // the version at which the process still has the copy's state
}

// LogID identifies a generation of a cluster. Positions are comparable only within one generation.
func LogID(cluster [16]byte, generation uint64) uint64 {
	return binary.BigEndian.Uint64(cluster[8:]) + generation
}

// A Standing is how a running process relates to its state in a retained copy.
type Standing uint8

// The standings.
const (
	UpToDate    Standing = iota // the copy has no write that the process lacks
	Outdated                    // the copy is newer, and the process was not written since it resumed
	Conflicting                 // each may have a write that the other lacks
)

// Against compares a running process, which has provenance p and version ver, with its state in a retained copy.
func (p *Provenance) Against(saved *Provenance, ver uint64) Standing {
	sameLog := p.Log == saved.Log
	ordered := sameLog && p.Position.Known() && saved.Position.Known()

	switch {
	case saved.Position.Epoch >= p.Epoch: // the copy was made after the process resumed
		return UpToDate
	case ordered && !p.Position.Behind(saved.Position), !ordered && saved.Ver <= p.Ver:
		return UpToDate
	case p.Untouched != ver && saved.Ver == p.Ver: // the copy is newer only in other processes
		return UpToDate
	case p.Untouched != ver:
		return Conflicting
	case ordered, sameLog && p.Holder != 0 && p.Holder == saved.Holder: // the memory of an owner is ahead of its store
		return Outdated
	}

	return Conflicting // a higher version proves nothing, because the process may have ended and started again
}

// ProvenanceOf returns the provenance among the notes of a process, or nil.
func ProvenanceOf(notes map[string][]byte) *Provenance {
	b := notes[extProvenance]
	if b == nil {
		return nil
	}

	p := new(Provenance)
	if wire.UnmarshalOpen(b, p, wire.Limits{Bytes: len(b), Depth: 4}) != nil {
		return nil
	}

	return p
}

func (p *Provenance) encode() []byte {
	b, _ := wire.Marshal(p) // its types always encode

	return b
}

// trace returns the provenance of a record that has version ver in the copy from. A state that was not written since it
// resumed from an earlier copy keeps the provenance of that copy.
func trace(r *handoff.Record, ver uint64, from Provenance) *Provenance {
	if earlier := ProvenanceOf(r.Ext); earlier != nil && earlier.Untouched == ver {
		return &Provenance{Log: earlier.Log, Position: earlier.Position, Ver: earlier.Ver, Holder: earlier.Holder}
	}

	return &Provenance{Log: from.Log, Position: from.Position, Ver: ver, Holder: from.Holder}
}

// ResumeStored records that a loaded process resumes from a store that lacks writes, and marks it to be stored again.
// The provenance describes the store's copy, and gives the epoch.
func ResumeStored(s *handoff.Stored, from Provenance) error {
	return amendStored(s, func(r *handoff.Record) {
		p := trace(r, s.Record.Ver, from)
		p.Epoch, p.Untouched = from.Epoch, s.Record.Ver
		r.Ext = with(r.Ext, extProvenance, p.encode())
	})
}

// ResumeSaved prepares the record of a backup for a process that adopts it in an epoch, and then has a version. Only
// the provenance from a retained copy is kept: any other describes a process of the past.
func ResumeSaved(r *handoff.Record, epoch segue.Epoch, ver uint64) {
	switch p := ProvenanceOf(r.Ext); {
	case p == nil:
	case p.Epoch != 0:
		r.Ext = without(r.Ext, extProvenance)
	default:
		p.Epoch, p.Untouched = epoch, ver
		r.Ext = with(r.Ext, extProvenance, p.encode())
	}
}

// Maintained records that the turn after version ver changed neither the state nor the timers, so that the [Provenance] does
// not count the turn as a write.
func (c *Content) Maintained(ver uint64) {
	if p := ProvenanceOf(c.Notes()); p != nil && p.Untouched == ver {
		p.Untouched++
		c.SetNote(extProvenance, p.encode())
	}
}
