//go:build scenarios

package swarm_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// An oracle compares what clients read with what they were told before.
type oracle struct {
	journal   *journal
	shards    uint32
	protected bool // the cluster has the defaults, so only destruction excuses a loss

	mu        sync.Mutex
	known     map[string]map[string]time.Time // by account and entry: when it was first acknowledged or read
	written   map[string]time.Time            // by account: when its latest write was acknowledged
	posted    map[string]time.Time            // by entry: when it was last submitted
	transfers map[string]transfer             // by entry; until both halves were seen
	origins   map[string]transfer             // by entry of the receiver
	repeated  map[string]bool                 // entries that were seen twice
	doubts    []doubt
	excuses   []excuse
	losses    map[lossID]loss
}

// A transfer must have an entry at its sender and an echo at its receiver, or neither.
type transfer struct {
	from, to string
	delay    time.Duration
	began    time.Time
}

// A doubt is an observation that only a loss can explain.
type doubt struct {
	rule      string
	text      string
	addresses []string  // the loss may be that of any of them
	written   time.Time // when the lost write was made or acknowledged
}

// An excuse is an event after which the manual allows a loss, provided that it is reported.
type excuse struct {
	at     time.Time
	oldest time.Time // earlier writes are safe
	newest time.Time // later writes are safe, unless this is zero
	only   string    // the shards of other machines are safe, unless this is empty

	destruction bool // the event has destroyed the writes on every disk that had them
}

func (e excuse) allows(l loss) bool { return e.only == "" || e.only == l.machine }

func (e excuse) covers(written time.Time) bool {
	return !written.Before(e.oldest) && (e.newest.IsZero() || !written.After(e.newest))
}

type lossID struct {
	index uint64
	shard segue.ShardID
	node  string // a new cluster repeats the indexes of an earlier one
}

// A loss is what the oracle keeps of a loss record.
type loss struct {
	seen    time.Time // when the record was first seen
	machine string    // empty if the record has no name for the failed node
}

func newOracle(j *journal, shards uint32) *oracle {
	return &oracle{
		journal: j, shards: shards, known: map[string]map[string]time.Time{}, transfers: map[string]transfer{},
		origins: map[string]transfer{}, repeated: map[string]bool{}, losses: map[lossID]loss{}, written: map[string]time.Time{},
		posted: map[string]time.Time{},
	}
}

func (o *oracle) shard(address string) segue.ShardID {
	kind, key, _ := strings.Cut(address, "/")

	return segue.ShardOf(segue.Address{Kind: kind, Key: key}, o.shards)
}

func (o *oracle) posting(address string, m post) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.posted[m.ID] = time.Now()

	if m.To != "" {
		t := transfer{address, m.To, m.Delay, time.Now()}
		o.transfers[m.ID], o.origins[m.ID+echoSuffix] = t, t
	}
}

func (o *oracle) acknowledged(address, id string) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.learn(address, id)
	o.written[address] = time.Now()
}

func (o *oracle) lastWrite(address string) time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()

	return o.written[address]
}

func (o *oracle) learn(address, id string) {
	if o.known[address] == nil {
		o.known[address] = map[string]time.Time{}
	}

	if _, ok := o.known[address][id]; !ok {
		o.known[address][id] = time.Now()
	}
}

// observe checks the result of a read that began at the given time.
func (o *oracle) observe(address string, s statement, began time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if s.Flaw != "" {
		o.journal.violatef("torn state", "%s: %s", address, s.Flaw)
	}

	for id, at := range o.known[address] {
		if s.Counts[id] == 0 && at.Before(began) {
			delete(o.known[address], id)
			o.suspect("lost write", at, fmt.Sprintf("%s lacks %s, which it had at %s", address, id, o.journal.clock(at)), address)
		}
	}

	for id, count := range s.Counts {
		o.learn(address, id)

		if count == 1 || o.repeated[id] {
			continue
		}

		o.repeated[id] = true
		text := fmt.Sprintf("%s has %s %d times", address, id, count)

		if t, ok := o.origins[id]; ok {
			o.suspect("doubled message", t.began, text, t.from) // a sender that went back in time sends again
		} else {
			o.journal.violatef("doubled write", "%s", text)
		}
	}
}

func (o *oracle) suspect(rule string, written time.Time, text string, addresses ...string) {
	o.doubts = append(o.doubts, doubt{rule, fmt.Sprintf("at %s, %s", o.journal.clock(time.Now()), text), addresses, written})
}

func (o *oracle) doubt(rule string, written time.Time, text, address string) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.suspect(rule, written, text, address)
}

// excuse allows the loss of writes that were made since the given time, unless the cluster has the defaults.
func (o *oracle) excuse(oldest time.Time) { o.allow(excuse{oldest: oldest}) }

// allow adds an excuse that arises now, unless the defaults promise to withstand its event.
func (o *oracle) allow(e excuse) {
	if o.protected && !e.destruction {
		return
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	e.at = time.Now()
	o.excuses = append(o.excuses, e)
}

func (o *oracle) hasLosses() bool {
	o.mu.Lock()
	defer o.mu.Unlock()

	return len(o.losses) > 0
}

// reported takes note of loss records. A loss needs an excuse since the given time.
func (o *oracle) reported(records []admin.Loss, since time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()

	for _, l := range records {
		id := lossID{l.Index, l.Shard, l.Node}
		if _, seen := o.losses[id]; seen || l.Stranded {
			continue
		}

		name, _ := segue.ParseNodeName(l.Node)
		o.losses[id] = loss{time.Now(), name.Host}
		o.journal.notef("loss record: %+v", l)

		if !slices.ContainsFunc(o.excuses, func(e excuse) bool { return !e.at.Before(since) && e.allows(o.losses[id]) }) {
			o.journal.violatef("needless loss", "shard %d of %s is reported lost, although nothing could destroy it", l.Shard, l.Node)
		}
	}
}

// recorded reports whether a loss record could cover a write to one of the addresses.
func (o *oracle) recorded(written time.Time, addresses ...string) bool {
	return len(o.records(written, addresses...)) > 0
}

// records returns the losses that could cover a write to one of the addresses.
func (o *oracle) records(written time.Time, addresses ...string) (found []loss) {
	for id, l := range o.losses {
		if !l.seen.Before(written) && slices.ContainsFunc(addresses, func(a string) bool { return o.shard(a) == id.shard }) {
			found = append(found, l)
		}
	}

	return found
}

// unfinished returns an error for a transfer that has only one of its halves.
func (o *oracle) unfinished() error {
	o.mu.Lock()
	defer o.mu.Unlock()

	for _, id := range slices.Sorted(maps.Keys(o.transfers)) {
		t := o.transfers[id]
		_, sent := o.known[t.from][id]
		_, received := o.known[t.to][id+echoSuffix]

		switch {
		case sent && received, o.recorded(t.began, t.from, t.to):
			delete(o.transfers, id)
		case sent != received:
			return fmt.Errorf("%s from %s to %s, begun at %s with a delay of %v: sent %v, received %v",
				id, t.from, t.to, o.journal.clock(t.began), t.delay, sent, received)
		}
	}

	return nil
}

// judge turns each doubt into a violation, unless its loss was both allowed and reported.
func (o *oracle) judge() {
	o.mu.Lock()
	defer o.mu.Unlock()

	for _, d := range o.doubts {
		records := o.records(d.written, d.addresses...)
		excused := func(e excuse) bool { return e.covers(d.written) && slices.ContainsFunc(records, e.allows) }

		switch {
		case len(records) == 0:
			o.journal.violatef(d.rule, "%s; shard %d has no loss record", d.text, o.shard(d.addresses[0]))
		case d.rule == "lost write" && !slices.ContainsFunc(o.excuses, excused):
			o.journal.violatef(d.rule, "%s; no fault allowed the loss of a write of that time", d.text)
		}
	}

	o.doubts = nil
}

// restored forgets the writes that a backup begun at the given time need not have.
func (o *oracle) restored(began time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()

	for _, entries := range o.known {
		maps.DeleteFunc(entries, func(_ string, at time.Time) bool { return !at.Before(began) })
	}

	// The indexes of loss records start again.
	for id, l := range maps.Clone(o.losses) {
		delete(o.losses, id)
		o.losses[lossID{id.index + 1<<32, id.shard, id.node}] = l
	}
}
