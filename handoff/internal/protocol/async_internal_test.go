package protocol

import (
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// storageAt describes an embedded store for kinds of one level.
func storageAt(level Durability, mirrored bool) *Storage {
	return &Storage{
		Bound:      time.Second,
		Durability: func(string) Durability { return level },
		Mirrored:   func(string) bool { return mirrored },
		Stores:     func(view.Peer) bool { return true },
	}
}

// An asyncOwner is the owner of a pair, with a store that syncs only when told to.
type asyncOwner struct {
	*pair

	barrier Barrier
	ops     []WriteOp
	replies []Ticket
}

func newAsyncOwner(t *testing.T, mirrored bool) *asyncOwner {
	t.Helper()

	o := &asyncOwner{pair: matched(t)}
	o.source.cfg.Storage = storageAt(Async, mirrored)
	o.source.disk.complete = true

	o.add(1)
	o.carry()
	o.sync() // the marker
	o.replies = nil

	return o
}

// add runs a write, whose update is then on its way to any mirror.
func (o *asyncOwner) add(n uint64) {
	o.request(n, Ticket(n))
	o.ranAtSource(Ran{Exists: true, Record: encode([]byte{byte(n)}, o.source.procs[donor].ver+1)})
}

func (o *asyncOwner) endMirror() {
	o.frames = nil
	o.atSource(func(out *Effects) {
		o.source.Applied(view.View{Index: 5, Owner: pairSource, Epoch: 4, LastSession: 5}, o.at, out)
	})
}

// answered passes the latest writes and effects through the barrier, and returns the tickets of all replies that have left.
func (o *asyncOwner) answered() []Ticket {
	writes, out := o.source.TakeWrites(), Effects(o.sent)
	o.sent = nil

	for _, w := range writes {
		o.ops = append(o.ops, w.Op)
	}

	o.barrier.Issue(writes, time.Second, o.at)
	o.barrier.Hold(true, o.at, &out)
	o.collect(out)

	return o.replies
}

func (o *asyncOwner) sync() {
	var out Effects

	o.answered()
	o.barrier.Done(o.barrier.issued, false, &out)
	o.collect(out)
}

func (o *asyncOwner) collect(out Effects) {
	for _, e := range out {
		if e.Kind == EffectReply {
			o.replies = append(o.replies, e.Ticket)
		}
	}
}

func (o *asyncOwner) want(when string, tickets ...Ticket) {
	o.t.Helper()

	if got := o.answered(); !slices.Equal(got, tickets) {
		o.t.Errorf("%s, the requests %v are answered, want %v", when, got, tickets)
	}
}

func TestAsyncRepliesWaitForTheStoreWithoutTheirMirror(t *testing.T) {
	o := newAsyncOwner(t, true)

	o.add(2)
	o.carry()
	o.want("with a mirror and before the sync", 2)

	o.add(3)
	o.want("before the mirror's confirmation", 2)
	o.endMirror()
	o.want("after the mirror's end", 2)
	o.sync()
	o.want("after the sync", 2, 3)

	o.add(4)
	o.want("without a mirror and before the sync", 2, 3)
	o.sync()
	o.want("after the last sync", 2, 3, 4)

	if i := slices.Index(o.ops, WriteSettled); i < 0 || slices.Contains(o.ops[i:], WriteUnsynced) {
		t.Errorf("the writes %v leave the marker of unsynced writes", o.ops)
	}
}

func TestAsyncRepliesOfAKindWithoutMirrorsDoNotWait(t *testing.T) {
	o := newAsyncOwner(t, false)

	o.endMirror()
	o.add(2)
	o.want("before the sync", 2)

	if slices.Contains(o.ops, WriteSettled) {
		t.Errorf("the writes %v remove the marker of unsynced writes", o.ops)
	}
}

// The store may be the reason why the mirror has ended, and stored state is served while it fails.
func TestMirrorsEndHoldsNoReplyOfASyncedProcess(t *testing.T) {
	o := newAsyncOwner(t, true)

	o.add(2)
	o.endMirror()
	o.sent = append(o.sent, Effect{Kind: EffectReply, Ticket: 9, Process: segue.Address{Kind: donor.Kind, Key: "other"}})
	o.want("before the sync", 9)
}

func TestMarkerStaysWhileAProcessIsNotStored(t *testing.T) {
	o := newAsyncOwner(t, true)
	p := o.source.procs[donor]

	o.source.disk.fail(p)
	o.endMirror()
	o.sync()

	if slices.Contains(o.ops, WriteSettled) {
		t.Fatalf("the writes %v remove the marker of unsynced writes", o.ops)
	}

	o.source.disk.markClean(p)
	o.sync()

	if !slices.Contains(o.ops, WriteSettled) {
		t.Errorf("the writes %v leave the marker, although the store has every process", o.ops)
	}
}
