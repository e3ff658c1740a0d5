//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
	"github.com/segue-cluster/segue/stream"
)

const (
	channelKey      = "news"
	channelAddress  = "channel/" + channelKey
	channelRetained = 6
	channelGrace    = 8 * time.Second
	residentMember  = "resident"
)

type (
	// A channel keeps its whole history beside the log, so that followers can be compared with it.
	channel struct {
		History []int
		Present map[string]bool // as the handler was told
		Log     node.EventLog[bulletin]
		Members node.Members
	}
	bulletin struct {
		Number  int // in its history
		Serial  int // unique among all histories
		Version int // see [entry]
		Time    time.Time
	}
	announce    struct{ Serial int }
	channelView struct {
		History []int
		Members []string
	}
)

// An audience follows the channel: a resident that reconnects at once, and a visitor that stays away at times.
type audience struct {
	database *memstore.Disk // at the last audit; a full restore replaces it
	restored time.Time      // the time of the last audit that followed a full restore
	highest  atomic.Int64   // of all bulletins' numbers
	left     atomic.Int64   // how often the resident has left since the last audit
	shutOut  atomic.Bool    // all nodes are stopping, so the resident cannot reconnect

	resident, visitor listener
}

type listener struct {
	mu       sync.Mutex
	cursor   stream.Cursor
	seen     []int // serials by number, 0 if it was not retained
	anchored bool  // the next number is known
	latest   time.Time
	resets   []time.Time // of the latest bulletin before each
}

// hasStreams selects a fifth of the seeds, in runs of 25 so that they combine with all that depends on a seed's remainder.
func (w *world) hasStreams() bool { return w.plan.seed/25%5 == 2 && !w.Strict }

func bulletins(r release) (*schema.Kind[channel], node.Stream[channel, bulletin]) {
	var stateSteps, eventSteps []schema.Part

	for from := schema.Version(1); int(from) < r.version; from++ {
		op := schema.Convert("Version", add(1), add(-1))
		stateSteps = append(stateSteps, schema.Lens(from, "Bulletins carry their version.", node.EachEvent("Log", op)))
		eventSteps = append(eventSteps, schema.Lens(from, "Bulletins carry their version.", op))
	}

	state := schema.MustDefine[channel]("channel", schema.Version(r.version), stateSteps...)

	return state, node.DeclareStream[bulletin](state, "bulletins", node.MessageSteps(eventSteps...))
}

func (w *world) channelKinds(r *run, mirrors node.KindOption) []node.Kind {
	if !w.hasStreams() {
		return nil
	}

	state, events := bulletins(r.release)

	return []node.Kind{node.NewKind(state, mirrors,
		node.Init(func(string) channel { return channel{Present: map[string]bool{}} }),
		events.In(func(c *channel) *node.EventLog[bulletin] { return &c.Log }, node.Retention{Count: channelRetained}),
		node.Presence(func(c *channel) *node.Members { return &c.Members }, channelGrace, func(_ *node.Turn, c *channel, m node.PresenceChange) error {
			if c.Present[m.Member] != m.Left {
				w.violatef("presence", "the channel was told %+v twice", m)
			}

			if m.Left && m.Member == residentMember && !r.killed.Load() && !w.audience.shutOut.Load() {
				w.audience.left.Add(1)
			}

			c.Present[m.Member] = !m.Left

			return nil
		}),
		node.On("announce", func(t *node.Turn, c *channel, m announce) (struct{}, error) {
			c.History = append(c.History, m.Serial)
			w.audience.highest.Store(max(w.audience.highest.Load(), int64(len(c.History))))

			return struct{}{}, events.Append(t, c, bulletin{len(c.History), m.Serial, r.release.version, t.Now()})
		}),
		node.Query("read", func(_ *node.Turn, c *channel, _ readAll) (channelView, error) {
			return channelView{c.History, slices.Collect(c.Members.All())}, nil
		}))}
}

func (w *world) startAudience(ctx context.Context) {
	if !w.hasStreams() {
		return
	}

	a, c := &w.audience, &w.clients
	a.database = w.database

	c.repeat(ctx, rand.New(rand.NewPCG(w.plan.seed, 401)), true, func(serial int) {
		w.through(ctx, func(ctx context.Context, n *node.Node) error {
			_, err := node.Call[struct{}](ctx, n, channelAddress, announce{serial})

			return err
		})
	})
	c.group.Go(func() {
		for r := rand.New(rand.NewPCG(w.plan.seed, 402)); clock.Pause(ctx, 500*time.Millisecond); {
			w.listen(ctx, r, &a.resident, residentMember, time.Hour)
		}
	})
	c.group.Go(func() {
		for r := rand.New(rand.NewPCG(w.plan.seed, 403)); clock.Pause(ctx, upTo(r, 5*time.Second)); {
			member := ""
			if c.pauses.Load() == 0 && chance(r, 30) {
				member = "visitor"
			}

			w.listen(ctx, r, &a.visitor, member, time.Second)
		}
	})
}

// listen is one connection to any node. It ends at the first error, and when that node is killed.
func (w *world) listen(ctx context.Context, r *rand.Rand, l *listener, member string, limit time.Duration) {
	runs := *w.running.Load()
	if len(runs) == 0 {
		return
	}

	via := pick(r, runs...)
	state, events := bulletins(via.release)

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	go func() {
		defer cancel()

		for !via.killed.Load() && clock.Pause(ctx, 500*time.Millisecond) {
		}
	}()

	slow := time.AfterFunc(time.Second, cancel)
	if via.Ready(ctx) != nil || (member != "" && via.Attach(ctx, channelAddress, member) != nil) {
		return
	}

	slow.Stop()

	// The visitor takes its first cursor from a query, so it is also reset if the channel ever loses its generation.
	if l == &w.audience.visitor && l.cursor == stream.Oldest {
		read := node.DeclareQuery[readAll, channelView](state, "read")

		view, cursor, err := node.QueryWithCursor(ctx, via.Node.Node, read, events, channelKey, readAll{})
		if err != nil || via.killed.Load() {
			return
		}

		l.begin(view, cursor)
	}

	for item, err := range events.Follow(ctx, via.Node.Node, channelKey, l.cursor) {
		if err != nil || via.killed.Load() {
			return
		}

		if err := l.take(item, via.release.version, int(w.audience.highest.Load())); err != nil {
			w.violatef("stream", "through %s: %v", via.name, err)
		}
	}
}

func (l *listener) begin(view channelView, cursor stream.Cursor) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.cursor, l.latest = cursor, time.Now()
	l.seen, l.anchored = view.History, true
}

func (l *listener) take(item stream.Item[bulletin], version, highest int) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.cursor = item.Cursor
	b := item.Event

	switch item.Type {
	case stream.Reset:
		l.resets = append(l.resets, l.latest)
		l.seen, l.anchored = nil, false

		return nil
	case stream.Gap:
		l.seen = append(l.seen, make([]int, item.Missed)...)

		return unless(len(l.seen)+channelRetained <= highest, "a gap up to bulletin %d of %d", len(l.seen), highest)
	case stream.Event:
	}

	if !l.anchored {
		l.seen, l.anchored = make([]int, b.Number-1), true
	}

	l.seen, l.latest = append(l.seen, b.Serial), b.Time

	return unless(b.Number == len(l.seen) && b.Version == version, "got %+v, want number %d in version %d", b, len(l.seen), version)
}

func (l *listener) matches(history []int) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	return unless(slices.EqualFunc(l.seen, history, func(seen, has int) bool { return seen == has || seen == 0 }),
		"a follower has %v, but the history is %v", l.seen, history)
}

// auditStreams requires that followers arrive at the channel's history, that only a loss or a restore
// has reset them, and that only a fault has made the resident leave. The clients must be paused.
func (w *world) auditStreams() {
	if !w.hasStreams() {
		return
	}

	a := &w.audience

	w.await("the followers", func() error {
		var view channelView

		err := w.aside(callTimeout, func(ctx context.Context) error {
			return w.through(ctx, func(ctx context.Context, n *node.Node) (err error) {
				view, err = node.Call[channelView](ctx, n, channelAddress, readAll{})
				if errors.Is(err, segue.ErrNotFound) { // only a new history resets followers
					node.Call[struct{}](ctx, n, channelAddress, announce{-int(time.Now().UnixMilli())})
				}

				return err
			})
		})
		if err != nil {
			return errors.Join(err, w.healthy())
		}

		return errors.Join(a.resident.matches(view.History), a.visitor.matches(view.History),
			unless(slices.Equal(view.Members, []string{residentMember}), "the members are %q", view.Members))
	})

	restored := a.database != w.database
	a.database = w.database

	if restored {
		a.restored = time.Now()
	}

	for _, l := range []*listener{&a.resident, &a.visitor} {
		l.mu.Lock()

		for _, written := range l.resets {
			owed := l == &a.visitor && written.Before(a.restored) // the visitor may have been disconnected since the restore
			if !restored && !owed {
				w.oracle.doubt("stream", written, "a follower was reset", channelAddress)
			}
		}

		l.resets = nil
		l.mu.Unlock()
	}

	left := a.left.Swap(0)
	if left > 0 && !w.step.disturbed && !restored {
		w.violatef("presence", "the resident left without a fault")
	}
}
