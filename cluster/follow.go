package cluster

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/history"
)

// followBatch is the largest number of events that [Follower.Next] takes from the
// log at a time.
const followBatch = 256

// A Follower reads the cluster's events in order. They come from the log or are hints: this node's own
// observations, such as an unresponsive peer. It is not safe for concurrent use.
type Follower struct {
	c      *Cluster
	index  uint64 // log index of the last event read
	resume bool   // report discarded events after index as a gap
	hint   uint64 // sequence number of the last gossip event read
	led    bool   // there was a leader at the last check
	stop   <-chan struct{}
}

// Follow returns a reader of the events after an index. If resume is set, discarded events are
// reported as a gap; otherwise it starts with the oldest retained event. Hints are not
// replayed. The stream ends when stop is closed.
func (c *Cluster) Follow(index uint64, resume bool, stop <-chan struct{}) *Follower {
	f := &Follower{c: c, index: index, resume: resume, stop: stop}
	_, f.led = c.local.Raft.Leader()

	if events, _ := c.local.Gossip.Events(0); len(events) > 0 {
		f.hint = events[len(events)-1].Seq
	}

	return f
}

// Next waits for events and returns them. If ctx is done, it returns those that are available.
// It reports false once stop is closed.
func (f *Follower) Next(ctx context.Context) (events []history.Event, more bool) {
	for {
		select {
		case <-f.stop:
			return nil, false
		default:
		}

		entries := f.c.local.Machine.Changed()
		members := f.c.local.Gossip.Changed()
		leader := f.c.local.Raft.LeaderChanged()

		events = append(f.entries(), f.hints()...)
		if len(events) > 0 {
			return events, true
		}

		select {
		case <-entries:
		case <-members:
		case <-leader:
		case <-f.stop:
			return nil, false
		case <-ctx.Done():
			return nil, true
		}
	}
}

// entries returns the next events of the log. If f.resume is set and unread events were discarded, a [history.Gap]
// event comes first.
func (f *Follower) entries() []history.Event {
	events, from := f.c.local.Machine.Events(f.index, followBatch)

	if f.index < from && f.resume {
		events = append([]history.Event{{
			Index: from, Time: time.Now(), Type: history.Gap,
			Text: "earlier events are no longer available on this node; check the current state",
		}}, events...)
	}

	if len(events) > 0 {
		f.index, f.resume = events[len(events)-1].Index, true
	}

	return events
}

// hints returns this node's local observations: gossip events and the loss of the leader.
func (f *Follower) hints() []history.Event {
	var hints []history.Event

	events, _ := f.c.local.Gossip.Events(f.hint)
	for i := range events {
		e := &events[i]
		f.hint = e.Seq

		if typ, text := hintOf(e.Kind); typ != "" {
			name := e.Member.Name.String()
			hints = append(hints, history.Event{Time: e.Time, Type: typ, Node: name, Text: name + " " + text})
		}
	}

	_, led := f.c.local.Raft.SettledLeader()
	if f.led && !led {
		hints = append(hints, history.Event{Time: time.Now(), Type: history.LeaderLost, Text: "this node sees no leader"})
	}

	f.led = led

	return hints
}

func hintOf(k gossip.EventKind) (typ history.Type, text string) {
	switch k {
	case gossip.EventSuspect:
		return history.MemberSuspect, "is not responding to this node"
	case gossip.EventRecovered:
		return history.MemberRecovered, "is responding again"
	case gossip.EventFailed:
		return history.MemberFailed, "is unreachable by gossip"
	case gossip.EventDuplicate:
		return history.MemberDuplicate, "is the name of two live nodes"
	case gossip.EventJoined, gossip.EventUpdated, gossip.EventLeaving, gossip.EventLeft, gossip.EventConflict:
	}

	return "", ""
}
