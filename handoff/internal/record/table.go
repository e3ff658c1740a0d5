package record

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

// The times for which completed requests are remembered.
const (
	// Retention is the minimum for any request, and the age beyond which an unknown request is rejected.
	Retention = 2 * time.Minute
	// IDRetention is the minimum for a caller's request ID. It covers all attempts of the default retry policy.
	IDRetention = 10 * time.Minute
	// LateRetention is the minimum for the newest of those IDs, while their process exists.
	LateRetention = 24 * time.Hour
)

// Limits bound the memory that one process uses for its clients. A zero field selects the
// default named in its comment.
type Limits struct {
	Mailbox      int // requests queued for one process. Default 1024
	MailboxBytes int // bytes of their bodies. Default 8 MiB
	Lanes        int // clients active within the last second, other than request IDs. Default 256
	LaneReplies  int // bytes of their replies, besides the newest larger one. Default 64 KiB
	Once         int // request IDs remembered with their replies. Default 1024
	OnceReplies  int // bytes of their replies, besides the newest larger one. Default 256 KiB
	OnceIDs      int // older request IDs remembered without replies, at about 24 bytes each. Default 5,000,000
}

// WithDefaults fills the zero fields.
//
// Unsupported: only Segue's own packages may use it.
func (l Limits) WithDefaults() Limits {
	l.Mailbox = cmp.Or(l.Mailbox, 1024)
	l.MailboxBytes = cmp.Or(l.MailboxBytes, 8<<20)
	l.Lanes = cmp.Or(l.Lanes, 256)
	l.LaneReplies = cmp.Or(l.LaneReplies, 64<<10)
	l.Once = cmp.Or(l.Once, 1024)
	l.OnceReplies = cmp.Or(l.OnceReplies, 256<<10)
	l.OnceIDs = cmp.Or(l.OnceIDs, 5_000_000)

	return l
}

// An Entry is a client's last executed request.
type Entry struct {
	Client ClientID `msgpack:"c"`
	N      uint64   `msgpack:"n"`
	Ver    uint64   `msgpack:"v"` // the version that the request produced
	At     int64    `msgpack:"a"` // when, by this node's clock, in nanoseconds; in a record: how long ago
	Reply  Reply    `msgpack:"r"`
}

// A Table remembers the last executed request of each recent client of one
// process, so that a retry takes effect once. It is part of the state and
// travels with it. The zero Table is empty.
type Table struct {
	entries []Entry
	finder  *tableIndex // built on demand; nil for a small table
	log     *IDLog      // opaque request IDs that were evicted from entries; nil if there are none
	lanes   usage
	once    usage
	sweepAt int32 // number of entries at which the expired ones are dropped
	idle    int32 // seconds for which the stored table of a passive process has been unused; see [Table.Suspend]
}

// usage counts the entries of one type of client: lanes or request IDs.
type usage struct {
	clients int32
	bytes   int32 // total size of their replies; they fit in a record, so int32 suffices
}

// NewTable returns a table of entries. It retains the slice.
func NewTable(entries []Entry) Table {
	entries, log := splitLog(entries)

	t := Table{entries: entries, log: log}
	for i := range entries {
		t.count(&entries[i], +1)
	}

	return t
}

// Entries returns the entries in no particular order. They are valid until the
// next change of the table.
func (t *Table) Entries() []Entry { return t.entries }

// Size estimates the encoded size of the table with its ID log, in bytes.
func (t *Table) Size() int {
	const entryBytes, idBytes = 64, 24

	size := len(t.entries)*entryBytes + int(t.lanes.bytes) + int(t.once.bytes)
	if t.log != nil {
		size += t.log.Len() * idBytes
	}

	return size
}

// Lookup returns the entry of a client as a slice of one element, or nil.
func (t *Table) Lookup(c ClientID) []Entry {
	if i := t.find(c); i >= 0 {
		return t.entries[i : i+1]
	}

	return nil
}

// Remembers reports whether the request with an opaque ID has run.
func (t *Table) Remembers(id ClientID) bool {
	return t.find(id) >= 0 || t.findOlder(&Request{Client: id}) != nil
}

// HasRequestIDs reports whether an entry belongs to an opaque request ID.
func (t *Table) HasRequestIDs() bool { return t.once.clients > 0 }

// RequestIDs returns the unexpired entries of opaque request IDs, including the log.
func (t *Table) RequestIDs(now int64) []Entry {
	return slices.DeleteFunc(slices.Clone(t.WithLog(now)), func(e Entry) bool { return !e.Client.Once() || e.expired(now) })
}

// Log returns the log of evicted request IDs, or nil.
func (t *Table) Log() *IDLog { return t.log }

// SetLog replaces the log. Version ver of the process includes every request in l.
func (t *Table) SetLog(l *IDLog, ver uint64) { t.log, l.ver = l, ver }

// WithoutLog returns the table without its ID log, for a cutover. The log is sent separately beforehand.
func (t *Table) WithoutLog() Table {
	table := *t
	table.log = nil

	return table
}

// Decision is a reply table's decision on a request.
type Decision uint8

// The decisions on a request.
const (
	AdmitRun       Decision = iota // never seen: run it
	AdmitDuplicate                 // the client's last one: answer it from the table
	AdmitStale                     // older than the client's last request
	AdmitGap                       // an earlier request is missing: retry later
	AdmitBusy                      // no room to remember the client
	AdmitUnknown                   // too old to know whether it ran
)

// Admit decides about a numbered request; for a duplicate it returns the
// entry. See docs/internals/records.md.
func (t *Table) Admit(r *Request, now int64, l *Limits) (Decision, *Entry) {
	if i := t.find(r.Client); i >= 0 {
		e := &t.entries[i]

		switch {
		case r.N == e.N:
			return AdmitDuplicate, e
		case r.N < e.N:
			return AdmitStale, nil
		case r.N > e.N+1 && r.N != r.Base:
			// If N equals Base, the missing requests were answered and then lost, for example as async writes. The
			// client will not resend them.
			return AdmitGap, nil
		}

		return AdmitRun, nil
	}

	if r.Client.Once() {
		if e := t.findOlder(r); e != nil {
			return AdmitDuplicate, e
		}
	}

	switch {
	case r.Age >= int64(Retention):
		return AdmitUnknown, nil
	case r.N != r.Base:
		return AdmitGap, nil
	case !t.room(r.Client, now, l):
		return AdmitBusy, nil
	}

	return AdmitRun, nil
}

// Put remembers an executed request. Over the byte limit it drops the oldest replies, but not their
// requests.
func (t *Table) Put(e Entry, l *Limits) {
	i := t.find(e.Client)
	if i < 0 {
		i = t.makeRoom(&e, l)
		if i >= 0 {
			t.evict(&t.entries[i], e.At, l)
		}
	}

	if i < 0 {
		i = len(t.entries)
		t.entries = append(t.entries, Entry{})
	} else {
		t.count(&t.entries[i], -1)
	}

	if t.finder != nil {
		t.finder.moved(i, t.entries[i].Client, e.Client)
	}

	t.entries[i] = e

	t.count(&e, +1)

	if u, _, most := t.budget(e.Client, l); int(u.bytes) > most {
		t.forgetReplies(u, i, most)
	}
}

// evict logs the id of an entry that is about to be overwritten.
func (t *Table) evict(e *Entry, now int64, l *Limits) {
	if t.log == nil {
		t.log = NewIDLog()
	}

	t.log.remember(e)
	t.log.trim(now, 2*l.OnceIDs, ProvesNothing) // bounds the copy of an owner that admits IDs without limit, as 0.7.0 does
}

// forgetReplies drops the oldest replies counted in u if they exceed most bytes. It spares the entry at index but. The newest
// reply that alone exceeds most is kept apart, so that it neither evicts the small ones nor is evicted by them.
func (t *Table) forgetReplies(u *usage, but, most int) {
	large, apart := &t.entries[but], 0

	for i := range t.entries {
		if e := &t.entries[i]; e.size() > most && e.Client.Once() == large.Client.Once() && (apart == 0 || i == but || e.At > large.At) {
			large, apart = e, e.size()
		}
	}

	if int(u.bytes)-apart <= most {
		return
	}

	var old []*Entry

	for i := range t.entries {
		if e := &t.entries[i]; i != but && e != large && e.Client.Once() == t.entries[but].Client.Once() && e.size() > 0 {
			old = append(old, e)
		}
	}

	slices.SortFunc(old, func(a, b *Entry) int { // any other large replies come first
		return cmp.Or(cmp.Compare(max(b.size(), most), max(a.size(), most)), cmp.Compare(a.At, b.At))
	})

	for _, e := range old {
		if int(u.bytes)-apart <= most-most/4 { // free extra space, so that not every Put has to evict
			return
		}

		u.bytes -= int32(e.size())
		ForgetReply(e)
	}
}

// ForgetReply drops the content of a cached reply. A retry of the request then fails instead of running again.
func ForgetReply(e *Entry) {
	if e.size() == 0 {
		return
	}

	digest := StampOf(&e.Reply)
	e.Reply = Reply{Code: cmp.Or(e.Reply.Code, segue.ErrTooLarge.Code())}
	Stamp(&e.Reply, digest)
}

// makeRoom expires entries for a new client. It returns the entry to evict, or -1.
func (t *Table) makeRoom(e *Entry, l *Limits) int {
	u, clients, _ := t.budget(e.Client, l)
	if int(u.clients) >= clients && e.Client.Once() {
		return t.oldestOnce()
	}

	// Lanes may exceed their limit. Scan for expired entries when they reach it, but not for each lane beyond it.
	if int(u.clients) == clients || len(t.entries) >= int(t.sweepAt) {
		t.Expire(e.At, Proof{At: ProvesNothing})
	}

	return -1
}

// Prolong delays the expiry of request IDs by d. Lanes do not need that: their retries carry [Request].Age, and
// are refused if they are too old to be remembered.
func (t *Table) Prolong(d, now int64) {
	t.idle = max(t.idle-int32(d/int64(time.Second))-1, 0)

	if t.log != nil {
		t.log.shift(d, now)
	}

	if t.once.clients == 0 {
		return
	}

	t.entries = slices.Clone(t.entries) // the host may be reading the old slice

	for i := range t.entries {
		if e := &t.entries[i]; e.Client.Once() {
			e.At = min(e.At+d, now)
		}
	}
}

// Expire drops the requests that cannot be retried any more.
func (t *Table) Expire(now int64, p Proof) {
	var late []Entry

	t.entries = slices.DeleteFunc(t.entries, func(e Entry) bool {
		if !p.releases(&e, now) && (!p.Ended || e.Client != lateClient()) {
			return false
		}

		if e.call() && e.Client != lateClient() && !p.Ended {
			late = append(late, e)
		}

		t.count(&e, -1)

		return true
	})
	t.keepLate(late)

	if 2*len(t.entries) < cap(t.entries) {
		t.entries = slices.Clone(t.entries)
	}

	t.sweepAt = int32(2*len(t.entries) + 8)
	t.finder = nil

	if t.log != nil {
		t.log.renew(p.Pending, now)

		t.log.trim(now, math.MaxInt, p.At)
		if t.log.Len() == 0 {
			t.log = nil
		}
	}
}

func (t *Table) budget(c ClientID, l *Limits) (u *usage, clients, bytes int) {
	if c.Once() {
		return &t.once, l.Once, l.OnceReplies
	}

	return &t.lanes, l.Lanes, l.LaneReplies
}

func (t *Table) count(e *Entry, sign int32) {
	u := &t.lanes
	if e.Client.Once() {
		u = &t.once
	}

	u.clients += sign
	u.bytes += sign * int32(e.size())
}

// size returns the bytes of the cached reply. A reserved entry has none.
func (e *Entry) size() int {
	if e.Client == lateClient() || e.Client == idLogClient() {
		return 0
	}

	return len(e.Reply.Body.Bytes) + len(e.Reply.Detail)
}

// expired reports whether time alone allows e to be left out of a record. A request ID stays until [Table.Expire] has
// added it to the late IDs.
func (e *Entry) expired(now int64) bool {
	if e.Client.Once() {
		return now-e.At >= int64(LateRetention) && !e.message()
	}

	return now-e.At >= int64(Retention)
}

// SnapshotEvery returns how many versions may pass between two stored snapshots, given the size of the record.
// Only snapshots hold the whole table, so the interval grows with the table, to keep its share of the written
// bytes constant. Snapshots are taken at versions that are multiples of the interval, which is a power of two.
// Even if the interval keeps changing, a multiple of the largest one therefore always gets a snapshot.
func (t *Table) SnapshotEvery(record int) uint64 {
	size := len(t.entries)*tableEntrySize + int(t.lanes.bytes+t.once.bytes)
	if t.log != nil {
		size += t.log.Len() * idSize
	}

	if size <= max(record, smallTable) {
		return 1
	}

	return max(uint64(1)<<bits.Len(uint(size/max(record, 1))), minUpdates)
}

// Thresholds for storing a reply table incrementally.
const (
	tableEntrySize = 96      // approximate bytes beside the reply
	smallTable     = 2 << 10 // a table of up to this many bytes is stored whole with every write
	minUpdates     = 32      // minimum interval between two snapshots of a larger table
)
