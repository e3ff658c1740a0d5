package record

import (
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

const (
	idSize    = len(ClientID{})
	idsABlock = 256 // IDs that share a timestamp and expire together
	idsAChain = 4   // mean length of a hash chain above which the index grows
)

// The first byte of a logged ID, always [ClientOnce] in a request, holds the request's
// outcome instead. The values are part of the wire format.
const (
	loggedReply byte = iota // the reply is forgotten
	loggedEmpty             // succeeded without a reply, as messages between processes do
	loggedError             // the handler returned an error
)

// An IDLog remembers the request IDs that a [Table] evicted before they expired, in
// about 24 bytes each. IDs are stored whole, so there are no false positives.
//
// It is a FIFO with a chained hash index. IDs have consecutive positions, and a chain
// leads from newer to older ones. Dropping the oldest block therefore needs no update
// of the index: a chain ends where it leaves the log.
type IDLog struct {
	blocks     []*idBlock
	first, end int64   // position of the oldest ID, and one past the newest
	heads      []int64 // by hash: position of the newest ID, 0 for none
	seed       maphash.Seed
	ver        uint64 // a version of the process that includes every logged request

	cursor idCursor // at a source: how much of the log has been sent
	skew   int64    // while it is decoded: this node's clock minus the encoder's
}

type idBlock struct {
	at       int64 // when its newest request ran
	messages bool  // some of the IDs may belong to messages between processes
	calls    bool  // some may be the request IDs of callers
	ids      [idsABlock]ClientID
	back     [idsABlock]uint32 // distance to the next ID of the chain, 0 for none
}

// NewIDLog returns an empty log.
func NewIDLog() *IDLog {
	return &IDLog{first: 1, end: 1, heads: make([]int64, idsABlock/idsAChain), seed: maphash.MakeSeed()}
}

// Len returns the number of IDs.
func (l *IDLog) Len() int { return int(l.end - l.first) }

func (l *IDLog) locate(pos int64) (*idBlock, int64) {
	return l.blocks[(pos-l.first)/idsABlock], (pos - l.first) % idsABlock
}

func (l *IDLog) head(id *ClientID) *int64 {
	return &l.heads[maphash.Bytes(l.seed, id[1:])%uint64(len(l.heads))]
}

// logged returns the ID of e with its outcome.
func (e *Entry) logged() ClientID {
	id := e.Client

	switch {
	case e.Reply.Code == segue.ErrHandler.Code():
		id[0] = loggedError
	case e.Reply.Code == "" && e.size() == 0:
		id[0] = loggedEmpty
	default:
		id[0] = loggedReply
	}

	return id
}

// remember logs an evicted entry.
func (l *IDLog) remember(e *Entry) {
	l.ver = max(l.ver, e.Ver)
	l.add(e.logged(), e.At, e.call())
}

func (l *IDLog) add(id ClientID, at int64, call bool) {
	if l.Len() == len(l.blocks)*idsABlock {
		l.blocks = append(l.blocks, &idBlock{at: at})
	}

	if l.Len() >= idsAChain*len(l.heads) {
		l.heads = make([]int64, l.Len())
		for pos := l.first; pos < l.end; pos++ {
			l.index(pos)
		}
	}

	b, i := l.locate(l.end)
	b.ids[i], b.at = id, max(b.at, at)
	b.messages, b.calls = b.messages || id[0] != loggedReply, b.calls || call
	l.index(l.end)
	l.end++
}

func (l *IDLog) index(pos int64) {
	b, i := l.locate(pos)
	head := l.head(&b.ids[i])

	b.back[i] = 0
	if *head >= l.first {
		b.back[i] = uint32(pos - *head)
	}

	*head = pos
}

// find returns the entry that answers a retry of r, or nil if r is not logged.
func (l *IDLog) find(r *Request) *Entry {
	for pos := *l.head(&r.Client); pos >= l.first; {
		b, i := l.locate(pos)
		if id := &b.ids[i]; [idSize - 1]byte(id[1:]) == [idSize - 1]byte(r.Client[1:]) {
			return &Entry{Client: r.Client, N: r.N, Ver: l.ver, At: b.at, Reply: loggedOutcome(id[0], r)}
		}

		if b.back[i] == 0 {
			break
		}

		pos -= int64(b.back[i])
	}

	return nil
}

func loggedOutcome(outcome byte, r *Request) Reply {
	switch outcome {
	case loggedEmpty:
		return Reply{Body: Body{Name: r.Body.Name}}
	case loggedError:
		return Reply{
			Code:   segue.ErrHandler.Code(),
			Detail: "the request already ran and its handler returned an error, whose text is no longer cached",
		}
	}

	return Reply{Code: segue.ErrTooLarge.Code()}
}

// trim drops expired blocks, and then the oldest ones for as long as at least keep IDs remain. A block with IDs
// of messages between processes expires only if it predates proven, the time before which messages are known not to be resent.
func (l *IDLog) trim(now int64, keep int, proven int64) {
	for len(l.blocks) > 0 {
		b, n := l.blocks[0], min(l.Len(), idsABlock)

		age := time.Duration(now - b.at)
		if needed := age < Retention || (b.calls && age < IDRetention) || (b.messages && b.at >= proven); needed && l.Len()-n < keep {
			return
		}

		l.blocks[0] = nil
		l.blocks, l.first = l.blocks[1:], l.first+int64(n)
	}
}

// shift moves all timestamps by d, but not beyond now.
func (l *IDLog) shift(d, now int64) {
	for _, b := range l.blocks {
		b.at = min(b.at+d, now)
	}
}

// The encoding of IDs is part of the wire format: the encoder's clock (8 bytes), then runs of a timestamp by
// that clock (8 bytes), a count (2 bytes) and that many IDs. Numbers are big endian.
const (
	idClockSize = 8
	idRunHead   = idClockSize + 2
)

// encode returns the IDs at the positions [from, to).
func (l *IDLog) encode(from, to, now int64) []byte {
	out := make([]byte, 0, int(to-from)*(idSize+1)+3*idRunHead)
	out = binary.BigEndian.AppendUint64(out, uint64(now))

	for from < to {
		b, i := l.locate(from)
		n := min(idsABlock-i, to-from)
		out = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(out, uint64(b.at)), uint16(n))

		for j := range n {
			out = append(out, b.ids[i+j][:]...)
		}

		from += n
	}

	return out
}

// Decode appends encoded IDs. Their timestamps stay in the encoder's clock until [IDLog.Rebase].
func (l *IDLog) Decode(b []byte, now int64) error {
	if len(b) < idClockSize {
		return fmt.Errorf("request IDs: truncated header: %w", segue.ErrBadRequest)
	}

	l.skew, b = now-int64(binary.BigEndian.Uint64(b)), b[idClockSize:]

	for len(b) >= idRunHead {
		at, n := int64(binary.BigEndian.Uint64(b)), int(binary.BigEndian.Uint16(b[idClockSize:]))
		if len(b) < idRunHead+n*idSize {
			break
		}

		for b = b[idRunHead:]; n > 0; n, b = n-1, b[idSize:] {
			l.add(ClientID(b), at, true) // the encoding does not tell calls from messages
		}
	}

	if len(b) > 0 {
		return fmt.Errorf("request IDs: truncated run of %d bytes: %w", len(b), segue.ErrBadRequest)
	}

	return nil
}

// Rebase converts the timestamps of a decoded log to this node's clock.
func (l *IDLog) Rebase(now int64) { l.shift(l.skew, now) }

// Limits of the copy of an [IDLog] during a session.
const (
	IDsPerPiece   = 4096 // 64 KiB
	IDsAtCutover  = 512  // may be left to send during the pause
	spareIDChunks = 4    // chunks allowed beyond twice the log's initial size, for IDs logged during the copy
)

// An idCursor is the progress of the copy of one log.
type idCursor struct {
	session segue.SessionID
	next    int64 // position of the first unsent ID
	// Chunks sent since the last freeze, and their limit: a process that logs IDs faster
	// than they are sent still has to move.
	chunks, budget int
}

// unsent returns the position of the first ID that session s has not sent.
func (l *IDLog) unsent(s segue.SessionID) int64 {
	if l.cursor.session != s {
		l.cursor = idCursor{session: s}
	}

	return max(l.cursor.next, l.first)
}

// NextPiece returns the next IDs that session s sends while the process serves, and whether
// another chunk follows. It returns nil if the remainder is to be sent at the cutover.
func (l *IDLog) NextPiece(s segue.SessionID) (ids []byte, more bool) {
	from, c := l.unsent(s), &l.cursor
	if c.chunks == 0 {
		c.budget = int(2*(l.end-from)/IDsPerPiece) + spareIDChunks
	}

	if l.end-from <= IDsAtCutover || c.chunks == c.budget {
		c.chunks = 0

		return nil, false
	}

	to := min(from+IDsPerPiece, l.end)
	if c.next == 0 {
		to = from // the first chunk bypasses flow control, so it is empty and only registers the copy with the driver
	}

	c.next, c.chunks = to, c.chunks+1

	return l.encode(from, to, 0), l.end-to > IDsAtCutover && c.chunks < c.budget
}

// LastPiece returns the IDs that session s has not sent. It includes now, by which the receiver converts the
// timestamps of all chunks to its own clock.
func (l *IDLog) LastPiece(s segue.SessionID, now int64) []byte {
	ids := l.encode(l.unsent(s), l.end, now)
	l.cursor = idCursor{}

	return ids
}

// idLogClient names the reserved reply table entry whose reply holds the ID log in a stored record. It is part of
// the wire format.
func idLogClient() ClientID { return ClientID{ClientOnce, '$', 'i', 'd', 's'} }

// WithLog returns the entries, plus one that holds the encoded ID log, for a record that must be self-contained.
func (t *Table) WithLog(now int64) []Entry {
	l := t.log
	if l == nil {
		return t.entries
	}

	return append(slices.Clip(t.entries), Entry{
		Client: idLogClient(), N: 1, Ver: l.ver, At: now, Reply: Reply{Body: Body{Bytes: l.encode(l.first, l.end, now)}},
	})
}

// splitLog reverses [Table.WithLog].
func splitLog(entries []Entry) ([]Entry, *IDLog) {
	i := slices.IndexFunc(entries, func(e Entry) bool { return e.Client == idLogClient() })
	if i < 0 {
		return entries, nil
	}

	e, l := entries[i], NewIDLog()
	entries = slices.Delete(entries, i, i+1)

	if l.Decode(e.Reply.Body.Bytes, e.At) != nil { // a Segue 0.1.0 node took the log for a cached reply, and evicted its bytes
		return entries, nil
	}

	l.Rebase(e.At)
	l.ver = e.Ver

	return entries, l
}
