package record

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

// Limits of the copy of an [IDLog] during a session.
const (
	IDsPerPiece   = 4096 // 64 KiB
	IDsAtCutover  = 512  // may be left to send during the pause
	spareIDPieces = 4    // for IDs logged during the copy, beside twice the initial backlog
)

// An IDEviction reports request IDs that were forgotten before [Retention] had passed.
// A retry of one of those requests runs again.
type IDEviction struct {
	Process segue.Address
	IDs     int           // how many
	Window  time.Duration // younger IDs are still remembered
	// OldPeer is set if the target of a session runs a version of Segue that cannot
	// receive them. Otherwise the process exceeded [Limits].OnceIDs.
	OldPeer bool
}

// An idCursor is the progress of the copy of one log.
type idCursor struct {
	session segue.SessionID
	next    int64 // position of the first unsent ID
	// Pieces sent since the last freeze, and their limit: a process that logs IDs faster
	// than they are sent still has to move.
	pieces, budget int
}

// unsent returns the position of the first ID that session s has not sent.
func (l *IDLog) unsent(s segue.SessionID) int64 {
	if l.cursor.session != s {
		l.cursor = idCursor{session: s}
	}

	return max(l.cursor.next, l.first)
}

// NextPiece returns the next IDs that session s sends while the process serves, and whether
// another piece follows. It returns nil if the remainder is to be sent at the cutover.
func (l *IDLog) NextPiece(s segue.SessionID) (ids []byte, more bool) {
	from, c := l.unsent(s), &l.cursor
	if c.pieces == 0 {
		c.budget = int(2*(l.end-from)/IDsPerPiece) + spareIDPieces
	}

	if l.end-from <= IDsAtCutover || c.pieces == c.budget {
		c.pieces = 0

		return nil, false
	}

	to := min(from+IDsPerPiece, l.end)
	if c.next == 0 {
		to = from // the first piece is outside the session's window: it only joins the queue
	}

	c.next, c.pieces = to, c.pieces+1

	return l.encode(from, to, 0), l.end-to > IDsAtCutover && c.pieces < c.budget
}

// LastPiece returns the IDs that session s has not sent, with the clock reading that dates all of them.
func (l *IDLog) LastPiece(s segue.SessionID, now int64) []byte {
	ids := l.encode(l.unsent(s), l.end, now)
	l.cursor = idCursor{}

	return ids
}

// Newest returns when the last logged request ran. The log must not be empty.
func (l *IDLog) Newest() int64 { return l.blocks[len(l.blocks)-1].at }

// idLogClient names the table entry whose reply holds the ID log in a stored record. It is
// wire. Segue 0.1.0 takes that for a cached reply and lets it expire, whereas it would
// carry an entry of [Record].Ext for ever.
func idLogClient() ClientID { return ClientID{ClientOnce, '$', 'i', 'd', 's'} }

// WithLog returns the entries for a record that has to be complete in itself.
func (t *ReplyCache) WithLog(now int64) []Entry {
	l := t.log
	if l == nil {
		return t.entries
	}

	return append(slices.Clip(t.entries), Entry{
		Client: idLogClient(), N: 1, Ver: l.ver, At: now, Reply: Reply{Body: Body{Bytes: l.encode(l.first, l.end, now)}},
	})
}

// splitLog reverses [ReplyCache.WithLog].
func splitLog(entries []Entry) ([]Entry, *IDLog) {
	i := slices.IndexFunc(entries, func(e Entry) bool { return e.Client == idLogClient() })
	if i < 0 {
		return entries, nil
	}

	e, l := entries[i], NewIDLog()
	entries = slices.Delete(entries, i, i+1)

	if l.Decode(e.Reply.Body.Bytes, e.At) != nil { // Segue 0.1.0 has evicted the reply
		return entries, nil
	}

	l.Rebase(e.At)
	l.ver = e.Ver

	return entries, l
}
