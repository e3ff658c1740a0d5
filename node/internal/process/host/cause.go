package host

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"strconv"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A cause identifies the request, message or tick of a turn. It is the same if the turn is repeated after a crash or retried after a
// failure, so the request IDs that derive from it make the turn's calls take effect once. Zero means none.
type cause uint64

// LaneSkips is set in byte 9 of the ID of a lane that does not give the number of a refused request to its next one.
//
// Kept for 0.7.0: the lanes of that release do, so their causes also depend on the message.
const LaneSkips = 0x80

// causeOf returns the cause of a turn.
func causeOf(e *handoff.Effect, f firing) cause {
	if f.timer != nil {
		return cmp.Or(f.note.cause, f.cause)
	}

	req := e.Request
	c := cause(req.N)

	if req.Client[0] == handoff.ClientLane && req.Client[9]&LaneSkips == 0 {
		c = c.derive(strconv.FormatUint(req.Body.Digest(), 16))
	}

	return c.derive(string(req.Client[:]))
}

// derive returns the cause of something that a turn with cause c has named.
func (c cause) derive(name string) cause {
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint64(make([]byte, 0, 64), uint64(c)), name...))

	return cause(binary.BigEndian.Uint64(sum[:]))
}

// A callee is the target and the message of a call, with the subject of [Turn.Concern].
type callee struct {
	to               segue.Address
	message, subject string
}

// Concern counts the turn's further calls apart from those for other subjects, so that a retry may leave out a subject.
func (t *Turn) Concern(subject string) {
	s := t.scope()

	s.mu.Lock()
	defer s.mu.Unlock()

	s.subject = subject
}

// RequestID returns the ID for the parent's next call of a handler. It is zero for a query, and unless the parent is a write.
func (p *Parent) RequestID(to segue.Address, m *kind.Handler) handoff.ClientID {
	s := p.scope
	if s == nil || s.cause == 0 || m.Query {
		return handoff.ClientID{}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.calls == nil {
		s.calls = map[callee]int{}
	}

	c := callee{to, m.Name, s.subject}
	n := s.calls[c]
	s.calls[c]++

	return OnceID(to, strconv.FormatUint(uint64(s.cause), 16)+chainLink(s.addr)+m.Name+"\x00"+strconv.Itoa(n)+"\x00"+s.subject)
}
