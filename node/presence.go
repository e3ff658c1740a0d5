package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/calls/presence"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
)

// Members is the set of clients that are attached to a process. It is a direct field of the state,
// which [Presence] maintains. The zero value is empty.
type Members struct{ set presence.Set } //nolint:recvcheck // MarshalJSON has a value receiver, to work on copies too

// Len returns the number of members.
func (m *Members) Len() int { return m.set.Len() }

// Has reports whether a member is present.
func (m *Members) Has(member string) bool { return m.set.Has(member) }

// All yields the members in ascending order.
func (m *Members) All() iter.Seq[string] { return slices.Values(slices.Sorted(m.set.Keys())) }

// Evict removes a member without calling the presence handler. If the member is connected, it must join again
// before package live sends it another event or answer. To keep it out, have the presence handler refuse it.
//
// In a query, Evict does nothing and fails the turn.
func (m *Members) Evict(t *Turn, member string) {
	if (*host.Turn)(t).NoteEviction() {
		m.set.Delete(member)
	}
}

// MarshalJSON encodes a JSON object whose keys are the members.
func (m Members) MarshalJSON() ([]byte, error) { return m.set.MarshalJSON() }

// UnmarshalJSON replaces the members.
func (m *Members) UnmarshalJSON(b []byte) error { return m.set.UnmarshalJSON(b) }

// Inner is for Segue's codec and runtime.
//
// Unsupported: only Segue's own packages may use it.
func (m *Members) Inner(in wire.Inside) wire.Content { return m.set.Inner(in) }

// A PresenceChange tells a process that a member has joined or left.
type PresenceChange struct {
	Member string
	Left   bool
}

// Presence lets clients attach to the kind's processes, with [Node.Attach] or through the gateway. A member joins
// with its first connection. It leaves after 1 to 1.5 times grace without a connection, even if the node that it
// was connected to crashed. A reconnect to any node within grace, which must be at least a second, changes
// nothing. Time does not count while the process is down.
//
// The handler may be nil. It runs once for each change, after the field has been updated, and
// several changes may share a turn. If it returns an error, the field is changed back and the change
// is tried again later. Unless the kind declares that error, the whole turn is undone, and its other changes are repeated.
// The options are [Internal], [Changed] and [Volatile].
func Presence[S any](
	field func(state *S) *Members, grace time.Duration,
	handler func(t *Turn, state *S, change PresenceChange) error, options ...MessageOption,
) KindOption {
	return func(k *Kind) {
		e := evolutionOf(options)
		err := kind.CheckContainer(&k.def, field)

		switch {
		case grace < presence.MinGrace:
			err = fmt.Errorf("its grace period is %v, want at least %v", grace, presence.MinGrace)
		case e.needsHandler() || len(e.message) > 0:
			err = errors.New("only the options Internal, Changed and Volatile apply")
		}

		if err != nil {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s, presence: %w", k.def.Name, err))

			return
		}

		p := presenceHandlers[S]{field: field, interval: presence.Interval(grace), handler: handler}
		hidden := append(slices.Clone(options), Internal(), MustExist())
		k.def.InternalPresence = e.internal

		On(presence.RenewMessage, p.renew, hidden...)(k)
		On(presence.TickMessage, p.tick, hidden...)(k)
	}
}

type presenceHandlers[S any] struct {
	field    func(*S) *Members
	interval time.Duration
	handler  func(*Turn, *S, PresenceChange) error
}

func (p presenceHandlers[S]) renew(t *Turn, state *S, m presence.Renewal) (presence.Renewed, error) {
	turn := (*host.Turn)(t)
	if m.Public && turn.Kind().InternalPresence {
		return presence.Renewed{}, presence.Unavailable(turn.Kind().Name)
	}

	if !turn.HasTimer(presence.TickMessage) {
		err := p.schedule(t)
		if err != nil {
			return presence.Renewed{}, err
		}
	}

	if err := presence.Renew(&p.field(state).set, m.Members, p.notify(t, state, false)); err != nil {
		return presence.Renewed{}, presence.JoinError{Err: err}
	}

	return presence.Renewed{Interval: p.interval}, nil
}

func (p presenceHandlers[S]) tick(t *Turn, state *S, _ presence.Tick) (struct{}, error) {
	members := p.field(state)

	err := presence.Expire((*host.Turn)(t), &members.set, p.notify(t, state, true))
	if members.Len() == 0 {
		t.Cancel(presence.TickMessage)

		return struct{}{}, err
	}

	return struct{}{}, errors.Join(err, p.schedule(t))
}

// schedule sets the next tick a whole interval from now. The timer is periodic so that it outlasts
// any number of failures.
func (p presenceHandlers[S]) schedule(t *Turn) error {
	return t.Every(presence.TickMessage, p.interval, presence.Tick{})
}

func (p presenceHandlers[S]) notify(t *Turn, state *S, left bool) func(member string) error {
	return func(member string) error {
		if p.handler == nil {
			return nil
		}

		(*host.Turn)(t).Concern(member)

		return p.handler(t, state, PresenceChange{Member: member, Left: left})
	}
}

// attachedPeerTimeout is how long the client of [Node.Attach] may leave data unacknowledged.
const attachedPeerTimeout = 30 * time.Second

// Attach makes a member present in a process, whose kind declares [Presence], until ctx is done or
// the node stops. It returns once the process has the member. Pass the context of the connection,
// and a name of 1 to 256 bytes that the client keeps when it reconnects. Under [Node.Serve] on Linux, that
// connection is closed once the client has accepted no data for 30 s.
//
// It does not create the process. After an error, such as [segue.ErrNotFound], the member is not
// attached. If the process is later restored or recreated, attached members join it again.
func (n *Node) Attach(ctx context.Context, address, member string) error {
	addr, _, err := n.core.Kinds.Names.Find(address)
	target := presence.Target{Addr: addr}

	err = errors.Join(err, n.calls.Presence.Check(target, member))
	if err == nil {
		_, err = Call[presence.Renewed](ctx, n, address, presence.Renewal{Members: []string{member}})
	}

	if err == nil {
		n.calls.Presence.Hold(ctx, target, member, nil)
		hijack.DetectPeerLoss(ctx, attachedPeerTimeout)
	}

	return err
}
