package record

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"time"
)

// After [IDRetention], the newest request IDs of a process stay without their replies, as its late IDs. They share one
// reserved entry, which travels and is stored like any other. Its reply lists them, oldest first: each as in an [IDLog],
// followed by its digest (8 bytes, big endian). That is part of the wire format.
const (
	lateIDs    = 64
	lateIDSize = idSize + 8
)

func lateClient() ClientID { return ClientID{ClientOnce, '$', 'l', 'a', 't', 'e'} }

// call reports whether e belongs to the request ID of a caller. Unlike the ID of a message, that has a digest or a reply.
func (e *Entry) call() bool { return e.Client.Once() && (!e.message() || StampOf(&e.Reply) != 0) }

// retention returns the least time for which e stays in its table.
func (e *Entry) retention() time.Duration {
	switch {
	case e.Client == lateClient():
		return LateRetention
	case e.call():
		return IDRetention
	}

	return Retention
}

// keepLate adds entries that have left the table to the late IDs.
func (t *Table) keepLate(list []Entry) {
	if len(list) == 0 {
		return
	}

	slices.SortFunc(list, func(a, b Entry) int { return cmp.Compare(a.At, b.At) })

	i := slices.IndexFunc(t.entries, func(e Entry) bool { return e.Client == lateClient() })
	if i < 0 {
		i, t.entries = len(t.entries), append(t.entries, Entry{Client: lateClient(), N: 1, At: list[0].At})
		t.once.clients++
	}

	late := &t.entries[i]
	ids := slices.Clip(late.Reply.Body.Bytes) // a record may share the old bytes

	for _, e := range list[max(len(list)-lateIDs, 0):] {
		id := e.logged()
		ids = binary.BigEndian.AppendUint64(append(ids, id[:]...), StampOf(&e.Reply))
		late.At, late.Ver = max(late.At, e.At), max(late.Ver, e.Ver)
	}

	late.Reply.Body.Bytes = bytes.Clone(ids[max(len(ids)-lateIDs*lateIDSize, 0):])
}

// findOlder returns the entry that answers a retry of r from the ID log or the late IDs, or nil.
func (t *Table) findOlder(r *Request) *Entry {
	if t.log != nil {
		if e := t.log.find(r); e != nil {
			return e
		}
	}

	i := t.find(lateClient())
	if i < 0 {
		return nil
	}

	late := &t.entries[i]

	for id := late.Reply.Body.Bytes; len(id) >= lateIDSize; id = id[lateIDSize:] {
		if bytes.Equal(id[1:idSize], r.Client[1:]) {
			e := &Entry{Client: r.Client, N: r.N, Ver: late.Ver, At: late.At, Reply: loggedOutcome(id[0], r)}
			Stamp(&e.Reply, binary.BigEndian.Uint64(id[idSize:]))

			return e
		}
	}

	return nil
}

// roomForID reports whether the table can take a new request ID without forgetting one. Once the log is half full, IDs
// are admitted at the rate at which the other half lasts until the first has expired. A process that took them all at
// once would then refuse every ID for minutes.
func (t *Table) roomForID(now int64, l *Limits) bool {
	const expiresWithin = IDRetention + time.Minute // allows for a survey and a sweep

	if t.log == nil || t.log.Len() < l.OnceIDs/2 || int(t.once.clients) < l.Once {
		return true
	}

	interval := 2 * int64(expiresWithin) / int64(l.OnceIDs)

	return t.log.Len() < l.OnceIDs && (now-t.entries[t.oldestOnce()].At)/int64(l.Once) >= interval
}

// Suspend marks the empty table of a process that has been passive for d.
func (t *Table) Suspend(d time.Duration) { t.idle = int32(max(d, 0) / time.Second) }

// Resume adds the stored table of a passive process to the entries that were added meanwhile. The store does not age a table
// between writes, so a process that is fetched for each write would otherwise never forget a request.
func (t *Table) Resume(stored Table, l *Limits) {
	since, idle := t.entries, int64(t.idle)*int64(time.Second)
	*t = stored

	for i := range t.entries {
		t.entries[i].At -= idle
	}

	if t.log != nil {
		t.log.shift(-idle, math.MaxInt64)
	}

	for _, e := range since {
		t.Put(e, l)
	}
}
