package protocol

import (
	"crypto/sha256"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// Large processes in the exploration: the first freeze of a session takes what there
// is as a piece, the next one has what came since, and so has the record after a turn.

// copied is the piece that was taken from a process.
type copied struct {
	session segue.SessionID
	state   []byte
	waits   bool // it is not sent yet
}

// inChunks is what the host of a node knows of large processes.
type inChunks struct {
	copied  map[segue.Address]copied
	arrived map[segue.Address][]byte
	bases   map[segue.Address]sentBase
}

func (p inChunks) clone() inChunks {
	return inChunks{maps.Clone(p.copied), maps.Clone(p.arrived), maps.Clone(p.bases)}
}

// change is a record with what a state has behind its first n requests.
func change(state []byte, n int, ver, base uint64) record.Sealed {
	b := append([]byte{'+', byte(n)}, state[n:]...)

	return record.Sealed{Ver: ver, Bytes: b, Hash: sha256.Sum256(b), Base: base}
}

// over puts the record after a turn over the state that is stored.
func (w *world) over(x int, s record.Sealed, state []byte) []byte {
	if s.Bytes[0] == '#' {
		return decode(s)
	}

	if int(s.Bytes[1]) != len(state) {
		w.fail("I2: a change of %d requests is put over %d at %s", s.Bytes[1], len(state), nodeName(x))

		return state
	}

	return append(slices.Clone(state), s.Bytes[2:]...)
}

// assemble makes a state of a record and the pieces before it. If these are not those
// that were sent, it says so.
func (w *world) assemble(x int, e *Effect) (failed string) {
	arrived := w.chunks[x].arrived[e.Process]

	switch {
	case e.Record.Bytes[0] != '+':
		w.state[x][e.Process] = decode(e.Record)
	case int(e.Record.Bytes[1]) == len(arrived) || w.breaks("a record is activated with all pieces before it"):
		w.state[x][e.Process] = append(slices.Clone(arrived), e.Record.Bytes[2:]...)
	default:
		return "a piece is missing"
	}

	return ""
}

// freeze ends the encoding of a process: with a piece, if there was none.
func (w *world) freeze(x int, e *Effect) record.Sealed {
	state, c := w.state[x][e.Process], w.chunks[x].copied[e.Process]

	switch {
	case e.Unread:
		return encodeUnread(state, e.Ver)
	case !e.Exists && w.panics > 0:
		return encodeUnborn(e.Ver)
	case !w.plan.large:
		return encode(state, e.Ver)
	case c.session != e.Session:
		w.chunks[x].copied[e.Process] = copied{session: e.Session, state: state, waits: true}

		return record.Sealed{}
	}

	return change(state, len(c.state), e.Ver, 0)
}

// chunkActions: a chunk is encoded, or is refused.
func (w *world) chunkActions(x int, add adder) {
	for i := range w.plan.processes {
		addr := worldKinds[i]

		if c := w.chunks[x].copied[addr]; c.waits {
			add(false, func(w *world) bool {
				w.change(x)

				c.waits = false
				w.chunks[x].copied[addr] = c
				w.on(x, w.of(x, addr), func(r *Replica, _ Moment, out *Effects) {
					r.Piece(addr, c.session, encode(c.state, 0), false, out)
				})

				return true
			}, "%s sends a piece of process %d", nodeName(x), i)
		}

		if w.rep[x].target.chunks[addr] && w.may("n") {
			add(true, func(w *world) bool {
				w.faults++
				w.on(x, w.rep[x], func(r *Replica, _ Moment, out *Effects) { r.Taken(addr, "no", out) })

				return true
			}, "a PIECE of process %d is refused by %s", i, nodeName(x))
		}
	}
}

// flips reports whether the driver may freeze a process.
func (w *world) flips(x int, addr segue.Address) bool {
	return !w.chunks[x].copied[addr].waits || w.breaks("a record is activated with all pieces before it")
}

func (e *encoder) chunks(x int, r *Replica, addr segue.Address) {
	c := e.w.chunks[x].copied[addr]
	e.flags(r.target.chunks[addr], c.waits, c.session == r.session.ID)
	e.history(c.state)
	e.history(e.w.chunks[x].arrived[addr])
}
