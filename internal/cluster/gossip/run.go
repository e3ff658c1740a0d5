package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// Fixed settings of the gossip library.
const (
	awarenessMax   = 8 // largest factor by which a slow node stretches its probe interval
	indirectChecks = 3
	retransmitMult = 4
	gossipNodes    = 3
	packetSize     = 1400 // fits an Ethernet frame
	handoffQueue   = 1024

	// These limit the waits for a broadcast: of [FlagLeaving], and of memberlist's leave message that follows it.
	// Peers that miss a broadcast catch up at the next full state exchange.
	announceTimeout = 500 * time.Millisecond
	leaveTimeout    = 2 * time.Second
)

// Run gossips until ctx is done. It then announces the leave, unless the cause is
// [ErrNoLeave], and returns after its goroutines have exited, which takes up to 4 s. It
// returns an error only if it cannot start: the advertised address does not resolve, or Run
// was already called.
//
// Unreachable seeds are not an error: Run keeps retrying; see [Gossip.JoinState].
func (g *Gossip) Run(ctx context.Context) error {
	if g.started.Swap(true) {
		return errors.New("gossip: Run was already called")
	}

	advertise, err := g.advertised(ctx)
	if err == nil {
		err = g.checkListening(ctx, advertise)
	}

	if err != nil {
		return errors.Join(fmt.Errorf("gossip: %w", err), g.sockets.close())
	}

	// The transport and the log outlive ctx: the leave needs them.
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()

	dials, hangUp := context.WithCancel(life)
	defer hangUp()

	adapter := &logAdapter{log: g.log, table: g.table, counts: &g.counts, lines: g.lines}
	t := newTransport(dials, g.cfg.Network, g.sockets, advertise, adapter)

	list, err := memberlist.Create(g.listConfig(advertise, t, adapter))
	if err != nil {
		return errors.Join(fmt.Errorf("gossip: start on %s: %w", advertise, err), t.Shutdown())
	}

	g.list.Store(new(memberList(list)))
	g.log.LogAttrs(ctx, slog.LevelInfo, "gossip started",
		slog.String("name", g.table.self), slog.Any("bound", g.sockets.addr), slog.Any("advertised", advertise))

	var serving, working sync.WaitGroup

	serving.Go(t.readPackets)
	serving.Go(t.accept)
	serving.Go(func() { g.report(life) })
	working.Go(func() { g.spread(ctx, list) })
	working.Go(func() { g.reconnect(ctx, list, advertise) })
	working.Go(func() { g.askSuspects(ctx, list) })

	<-ctx.Done()
	hangUp()
	t.hangUp() // a join that is under way ends now
	working.Wait()

	if !errors.Is(context.Cause(ctx), ErrNoLeave) {
		g.leave(life, list)
	}

	g.list.Store(nil)

	err = list.Shutdown()

	g.table.close() // from here on, callbacks change nothing
	end()
	serving.Wait()

	if err != nil {
		return fmt.Errorf("gossip: stop: %w", err)
	}

	return nil
}

func (g *Gossip) listConfig(advertise netip.AddrPort, t *transport, adapter *logAdapter) *memberlist.Config {
	timing := g.cfg.Timing
	d := delegate{table: g.table, meta: g.packedMeta, local: g.cfg.LocalState, remote: g.cfg.RemoteState}

	c := memberlist.DefaultLANConfig()
	c.Name = g.table.self
	c.Label = "segue/" + g.cfg.Cluster
	c.Transport = t
	c.BindAddr, c.BindPort = g.sockets.addr.Addr().String(), int(g.sockets.addr.Port())
	c.AdvertiseAddr, c.AdvertisePort = advertise.Addr().String(), int(advertise.Port())
	c.Keyring = g.keys
	c.GossipVerifyIncoming = true
	c.GossipVerifyOutgoing = true
	c.EnableCompression = false // the messages are small
	c.Delegate = d
	c.Events = d
	c.Alive = d
	c.Conflict = d
	c.Ping = d
	c.LogOutput, c.Logger = nil, slog.NewLogLogger(adapter, slog.LevelInfo)

	c.TCPTimeout = timing.StreamTimeout
	c.ProbeInterval, c.ProbeTimeout = timing.ProbeInterval, timing.ProbeTimeout
	c.SuspicionMult = timing.SuspicionMult
	c.GossipInterval, c.GossipToTheDeadTime = timing.GossipInterval, timing.GossipToTheDead
	c.PushPullInterval = timing.PushPullInterval
	c.AwarenessMaxMultiplier, c.IndirectChecks = awarenessMax, indirectChecks
	c.RetransmitMult, c.GossipNodes = retransmitMult, gossipNodes
	c.UDPBufferSize, c.HandoffQueueDepth = packetSize, handoffQueue

	return c
}

// spread broadcasts changes of the metadata until ctx ends.
func (g *Gossip) spread(ctx context.Context, list memberList) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return
		case <-g.dirty:
			queueMeta(list)
		}
	}
}

// report logs events and memberlist's lines until ctx ends, and then logs the remaining events.
func (g *Gossip) report(ctx context.Context) {
	var (
		seq      uint64
		throttle logThrottle
	)

	for ended := false; !ended; {
		changed := g.Changed()

		events, _ := g.Events(seq)
		for _, e := range events {
			seq = e.Seq
			g.logEvent(ctx, e)
		}

		select {
		case <-changed:
		case l := <-g.lines:
			if suppressed, ok := throttle.pass(l, time.Now()); ok {
				l.write(ctx, g.log, suppressed, *g.keyID.Load())
			}
		case <-ctx.Done():
			ended = true
		}
	}

	for events, _ := g.Events(seq); len(events) > 0; events = events[1:] {
		g.logEvent(ctx, events[0])
	}
}

func (g *Gossip) logEvent(ctx context.Context, e Event) {
	level := slog.LevelInfo

	switch e.Kind {
	case EventUpdated, EventSuspect, EventRecovered:
		level = slog.LevelDebug
	case EventFailed, EventDuplicate, EventConflict:
		level = slog.LevelWarn
	case EventJoined, EventLeaving, EventLeft:
	}

	if e.Member.Self {
		level = slog.LevelDebug
	}

	attrs := []slog.Attr{
		slog.String("member", e.Member.Name.String()), slog.Any("node", e.Member.Node),
		slog.Any("addr", e.Member.GossipAddr), slog.String("status", e.Member.Status.String()),
	}
	if e.Detail != "" {
		attrs = append(attrs, slog.String("detail", e.Detail))
	}

	g.log.LogAttrs(ctx, level, "member "+e.Kind.String(), attrs...) //nolint:sloglint // the message is fixed for each event kind
}
