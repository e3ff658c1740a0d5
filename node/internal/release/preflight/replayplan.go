package preflight

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/release/replay"
)

const (
	// How many replays a rehearsal aims to run for each handler with messages sampled from live traffic. The
	// samples are spread over the processes of the handler's kind, at least one to each. A process also gets the
	// samples that were originally sent to it.
	replaysPerHandler = 1024
	// For how many keys of a kind a rehearsal aims to run the loader, which supplies the state of a new process.
	// It is low, since a loader usually queries a database.
	loadsPerKind = 64
	// Limits the pending timers of one process that are run for each handler.
	timersPerHandler = 4
	// The time that one request to an owner may spend on replaying the sampled turns of one handler in one shard.
	replayTime = 500 * time.Millisecond
)

// A comparedKind has the handlers of a kind, with the samples that they had when the current request began the shard.
type comparedKind struct {
	*kind.Kind

	handlers     []*comparedHandler
	init, loader *comparedHandler // nil if there is none
	processes    uint64           // in the whole rehearsal, at least 1
}

type comparedHandler struct {
	name      string // kind.handler
	wire      string // the name of its message
	message   *codec.Schema
	samples   []replay.Sample
	given     int           // number of leading samples that an operator supplied; every process gets them
	skipped   string        // why it is not compared at all
	replaying time.Duration // spent on sampled turns
}

// An origin says where the state and the message of a replay come from.
type origin uint8

const (
	fromMessage origin = iota // a sampled or given message, on the present state
	fromTurn                  // a sampled turn
	fromTimer                 // a pending timer
	fromStart                 // only Init or the loader
)

func (c *comparer) kind(name string) *comparedKind {
	if c.kinds[name] != nil {
		return c.kinds[name]
	}

	k := &comparedKind{Kind: c.svc.Kinds[name], processes: max(c.census[name], 1)}
	c.kinds[name] = k

	for _, handler := range slices.Sorted(maps.Keys(k.Handlers)) {
		m := k.Handlers[handler]
		k.handlers = append(k.handlers, &comparedHandler{
			name: name + "." + handler, wire: handler, message: m.Message, skipped: replay.Untriable(k.Kind, m),
			samples: slices.Concat(c.given[m], c.svc.Replays.Samples(m)), given: len(c.given[m]),
		})
	}

	if k.HasInit || slices.Contains(c.other.Inits, name) {
		k.init = &comparedHandler{name: replay.InitName(name), wire: replay.InitMessage}
	}

	if k.Load != nil {
		k.loader = &comparedHandler{name: replay.LoaderName(name), wire: replay.LoadMessage}
	}

	return k
}

// unfit returns why no handler of a kind can be compared, "" if some may be.
func (c *comparer) unfit(name string) string {
	switch {
	case c.svc.Host.Holding():
		return "the owner's release is not approved"
	case c.svc.Host.AnswersWrongly(name):
		return "the old release has failed this gate itself"
	case c.svc.Images.Peer(c.to).Restarts(name):
		return "its processes start anew in the new release"
	case c.svc.Kinds[name] == nil:
		return "the old release does not define the kind"
	}

	return ""
}

// begin runs all replays of a process in this release. The subject has no record if only its sampled
// turns remain. The replays of each handler are adjacent, after those of Init and the loader.
func (c *comparer) begin(ctx context.Context, s *subject) ([]*comparedReplay, error) {
	why := c.unfit(s.addr.Kind)
	if why == "" && s.record != nil && (image.Partial(s.record) || len(s.sent) > replay.MaxStateBytes) {
		why = "the state is too large to copy whole"
	}

	if why != "" {
		c.tally.SkipKind(s.addr.Kind, why, 1)

		return nil, nil
	}

	k, turns := c.kind(s.addr.Kind), c.turns[s.addr]
	delete(c.turns, s.addr)

	list := k.startReplays(s.addr, slices.ContainsFunc(turns, func(t *replay.Turn) bool { return t.Record == nil }))

	share := c.svc.budget.share(s.addr.Kind, len(s.sent))

	for _, h := range k.handlers {
		replays := c.turnReplays(k, h, turns)

		if s.record != nil && h.skipped == "" {
			replays = append(replays, thin(slices.Concat(h.timerReplays(s), k.messageReplays(h, s)), share)...)
		}

		if s.record != nil && len(replays) == 0 {
			why := cmp.Or(h.skipped, fmt.Sprintf("the owner has sampled no message of up to %d KiB", replay.MaxSampleBytes>>10))
			replays = []*comparedReplay{{of: s, handler: h, skipped: why}}
		}

		list = append(list, replays...)
	}

	for _, t := range list {
		if err := c.first(ctx, t); err != nil {
			return nil, err
		}
	}

	return list, nil
}

// startReplays returns the replays that only create a process. Init is tried for every key. The loader is tried for
// random keys, and whenever created says that a sampled turn created the process.
func (k *comparedKind) startReplays(addr segue.Address, created bool) (list []*comparedReplay) {
	add := func(h *comparedHandler) {
		t := &comparedReplay{of: &subject{addr: addr}, handler: h, origin: fromStart}
		t.Replay = replay.Replay{Message: handoff.Body{Name: h.wire}, Loads: h == k.loader}
		t.skipped = replay.Refusal(k.Kind, &t.Replay)
		list = append(list, t)
	}

	if k.init != nil {
		add(k.init)
	}

	if k.loader != nil && (created || !k.PureLoader || rand.N(k.processes) < loadsPerKind) {
		add(k.loader)
	}

	return list
}

// turnReplays returns a replay for each sampled turn of a handler, with the turn's original time.
func (c *comparer) turnReplays(k *comparedKind, h *comparedHandler, turns []*replay.Turn) (list []*comparedReplay) {
	for _, turn := range turns {
		if turn.Message.Name != h.wire {
			continue
		}

		t := &comparedReplay{of: &subject{addr: turn.Addr}, handler: h, origin: fromTurn}
		t.Replay = replay.Replay{Message: turn.Message, Now: turn.Now.UnixNano(), Timer: turn.Timer}

		if turn.Record == nil {
			t.Loads = k.PureLoader && k.Load != nil
		} else if err := c.open(t.of, turn.Record); err != nil {
			t.skipped = "new release: it cannot express the state of a sampled turn"
		}

		list = append(list, t)
	}

	return list
}

// open gives a subject the record of a sampled turn.
func (c *comparer) open(s *subject, encoded []byte) error {
	images := c.svc.Images

	r, err := c.svc.recordOf(encoded)
	s.record, s.sent = r, encoded

	if err != nil || !c.svc.Host.Converts(s.addr.Kind, c.to) {
		return err
	}

	there, err := images.Transcode(s.addr, *r, images.Peer(c.to))
	s.sent = there.Bytes

	return err
}

// timerReplays returns replays that fire the next pending timers of a handler, each with the time when it is due.
func (h *comparedHandler) timerReplays(s *subject) (list []*comparedReplay) {
	for _, timer := range s.record.Timers {
		if timer.Body.Name == h.wire {
			due := time.Now().UnixNano() + max(timer.Remaining, 0)
			list = append(list, &comparedReplay{
				Message: timer.Body, Now: due, Timer: timer.ID,
				of:      s,
				handler: h,
				origin:  fromTimer,
			})
		}
	}

	slices.SortFunc(list, func(a, b *comparedReplay) int { return cmp.Compare(a.Now, b.Now) })

	return list[:min(len(list), timersPerHandler)]
}

// messageReplays returns replays that send a process its share of a handler's sampled messages. They run on the
// present state, and so cover states that occur in no sampled turn.
func (k *comparedKind) messageReplays(h *comparedHandler, s *subject) (list []*comparedReplay) {
	share := int(max(replaysPerHandler/k.processes, 1))
	offset := rand.N(max(len(h.samples), 1))

	for i, sample := range h.samples {
		if i < h.given || sample.Key == s.addr.Key || (i+offset)%len(h.samples) < share {
			list = append(list, &comparedReplay{
				Message: sample.Message, Now: time.Now().UnixNano(), of: s, handler: h, given: i < h.given,
			})
		}
	}

	return list
}

// replayRest adds to a batch the sampled turns of the processes that this request has passed without copying them, because
// they have ended, are busy or have grown too large. The request got as far as the address last, which is "" at
// the end of the shard.
func (c *comparer) replayRest(ctx context.Context, b *batch, last string) error {
	for addr := range c.turns {
		if (last != "" && follows(addr, last)) || c.unfit(addr.Kind) != "" {
			continue
		}

		replays, err := c.begin(ctx, &subject{addr: addr})
		if err != nil {
			return err
		}

		b.replays = append(b.replays, replays...)
	}

	return nil
}

// follows reports whether addr comes after the address in cursor, in the order in which a shard is rehearsed.
func follows(addr segue.Address, cursor string) bool {
	name, key, _ := strings.Cut(cursor, "/")

	return cmp.Or(cmp.Compare(addr.Kind, name), cmp.Compare(addr.Key, key)) > 0
}
