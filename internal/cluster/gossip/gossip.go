package gossip

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/segue-cluster/segue"
)

// Errors of this package.
var (
	// ErrCookieMismatch means that a seed has a different gossip key, because its cookie or
	// cluster name differs. Retrying does not help.
	ErrCookieMismatch = errors.New("cookie mismatch")

	// ErrHungUp means that a seed accepted the connection and closed it. It has a different
	// cluster name or is not a Segue node.
	ErrHungUp = errors.New("it has a different cluster name, or is not a Segue node")

	// ErrNoLeave, as the cancellation cause of [Gossip.Run]'s context, skips the leave
	// announcement. Peers then see the node as failed.
	ErrNoLeave = errors.New("stop without leaving")
)

// A memberList is a [memberlist.Memberlist]. The interface spares each package that can reach a [Gossip] from compiling
// that type's generic B-tree again.
type memberList interface {
	Join(addrs []string) (int, error)
	Leave(timeout time.Duration) error
	Ping(node string, addr net.Addr) (time.Duration, error)
	UpdateNode(timeout time.Duration) error
	GetHealthScore() int
}

// A Gossip is one node's gossip instance. Create it with [New]. It is safe for concurrent use
// before, during and after Run.
type Gossip struct {
	cfg     Config
	log     *slog.Logger
	sockets *sockets
	table   *table
	seeds   seedTracker
	counts  counters
	lines   chan line
	keys    *memberlist.Keyring
	keyID   atomic.Pointer[string] // ID of the primary key

	started atomic.Bool
	list    atomic.Pointer[memberList] // nil unless Run is running
	dirty   chan struct{}              // the meta changed

	mu     sync.Mutex // guards the fields below
	meta   Meta
	packed []byte // meta, encoded
	join   JoinState
	warned string // the last join error that was logged as a warning
}

// New validates cfg and binds the port, so that [Gossip.Addr] is known, and
// starts nothing. A port in use is an error that matches
// syscall.EADDRINUSE. Call [Gossip.Run] next, or else [Gossip.Close].
func New(cfg Config) (*Gossip, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	cfg.Timing = cfg.Timing.withDefaults()
	cfg.Key = slices.Clone(cfg.Key)
	cfg.Seeds = slices.Clone(cfg.Seeds)

	if cfg.Network == nil {
		cfg.Network = system{}
	}

	if cfg.Resolver == nil {
		cfg.Resolver = net.DefaultResolver
	}

	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}

	packed, err := cfg.Meta.Encode()
	if err != nil {
		return nil, err
	}

	keys, err := memberlist.NewKeyring(cfg.Accept, cfg.Key)
	if err != nil {
		return nil, fmt.Errorf("gossip key: %w", err)
	}

	s, err := listen(cfg.Network, cfg.Bind)
	if err != nil {
		return nil, err
	}

	g := &Gossip{
		keys: keys, cfg: cfg, log: cfg.Logger, sockets: s, lines: make(chan line, logQueue), dirty: make(chan struct{}, 1),
		table: newTable(gossipName(cfg.Name, cfg.Start), cfg.Meta.Cluster), meta: cfg.Meta, packed: packed,
	}
	g.keyID.Store(&cfg.KeyID)
	g.seeds.listsAll, g.seeds.started = cfg.SeedsListAll, time.Now()

	return g, nil
}

// Rekey replaces the keys. The first, which logs and errors call id, encrypts from now on; the
// others only decrypt. All nodes must accept a key before any uses it, and all must use it
// before any drops the old one. Calls must not overlap.
func (g *Gossip) Rekey(id string, keys ...[]byte) error {
	for _, k := range keys {
		if len(k) != KeyLen {
			return fmt.Errorf("gossip key has %d bytes, want %d", len(k), KeyLen)
		}

		if err := g.keys.AddKey(k); err != nil {
			return fmt.Errorf("gossip key: %w", err)
		}
	}

	if err := g.keys.UseKey(keys[0]); err != nil {
		return fmt.Errorf("gossip key: %w", err)
	}

	g.keyID.Store(&id)

	for _, old := range slices.Backward(g.keys.GetKeys()) { // RemoveKey shifts the later keys of this slice
		if !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, old) }) {
			if err := g.keys.RemoveKey(old); err != nil {
				return fmt.Errorf("gossip key: %w", err)
			}
		}
	}

	return nil
}

// Close releases the port of a Gossip that is not run. Run does so itself.
func (g *Gossip) Close() error {
	if g.started.Load() {
		return errors.New("gossip: cancel the context of Run instead")
	}

	return g.sockets.close()
}

// Addr is the address that New bound. Its IP may be the wildcard.
func (g *Gossip) Addr() netip.AddrPort { return g.sockets.addr }

// Members returns all members that are known, this node, failed ones and left
// ones included, by name and start token. Failed and left members are kept for
// [GoneRetention], at most [MaxGone] of them. It is empty before Run. After Run
// it is the view as of its end.
func (g *Gossip) Members() []Member { return g.table.snapshot(time.Now()) }

// Changed returns a channel that is closed at the next change of the members.
// To miss nothing, call it before Members:
//
//	for {
//		changed := g.Changed()
//		use(g.Members())
//		select {
//		case <-changed:
//		case <-ctx.Done():
//			return
//		}
//	}
func (g *Gossip) Changed() <-chan struct{} { return g.table.changes() }

// Events returns the events after the one numbered seq, the oldest first, and
// the number of those that were dropped because only [MaxEvents] are kept.
// Events(0) returns all that are left.
func (g *Gossip) Events(seq uint64) (events []Event, dropped uint64) { return g.table.eventsSince(seq) }

// Troubles counts, by name, how often members failed or recovered from suspicion within [TroubleWindow]. It sees
// only the last [MaxEvents] events. All runs of a node count together.
func (g *Gossip) Troubles() map[segue.NodeName]int {
	return g.table.troubles(time.Now().Add(-TroubleWindow))
}

// Lookup returns the live member with the node ID, or else the most recent one. Of two live
// members, it prefers the newer.
func (g *Gossip) Lookup(id segue.NodeID) (Member, bool) {
	members := slices.DeleteFunc(g.Members(), func(m Member) bool { return m.Node != id })
	if len(members) == 0 {
		return Member{}, false
	}

	return slices.MaxFunc(members, func(a, b Member) int {
		if a.Status.Live() != b.Status.Live() {
			return cmp.Compare(liveRank(a), liveRank(b))
		}

		return a.Since.Compare(b.Since)
	}), true
}

func liveRank(m Member) int {
	if m.Status.Live() {
		return 1
	}

	return 0
}

// Duplicates returns the names shared by several live members.
func (g *Gossip) Duplicates() []Duplicate {
	var duplicates []Duplicate

	members := slices.DeleteFunc(g.Members(), func(m Member) bool { return !m.Status.Live() })

	for len(members) > 0 { // Members sorts by name, so duplicates are adjacent
		n := 1
		for n < len(members) && members[n].Name == members[0].Name {
			n++
		}

		if n > 1 {
			duplicates = append(duplicates, Duplicate{Name: members[0].Name, Members: members[:n:n]})
		}

		members = members[n:]
	}

	return duplicates
}

// Meta returns this node's metadata.
func (g *Gossip) Meta() Meta {
	g.mu.Lock()
	defer g.mu.Unlock()

	return g.meta
}

// UpdateMeta changes this node's metadata and broadcasts it asynchronously. It returns the
// error of [Meta.Validate]. Peers may never see metadata that is replaced before its
// broadcast.
func (g *Gossip) UpdateMeta(m Meta) error {
	if m.Flags.Has(FlagLeaving) {
		return errors.New("meta: the leaving flag cannot be set directly")
	}

	return g.setMeta(m)
}

func (g *Gossip) setMeta(m Meta) error {
	packed, err := m.Encode()
	if err != nil {
		return err
	}

	g.mu.Lock()

	if g.meta.Flags.Has(FlagLeaving) { // an update during shutdown must not clear FlagLeaving
		m.Flags |= FlagLeaving

		packed, err = m.Encode()
		if err != nil {
			g.mu.Unlock()

			return err
		}
	}

	g.meta, g.packed = m, packed
	g.mu.Unlock()
	g.table.setCluster(m.Cluster)

	select {
	case g.dirty <- struct{}{}:
	default: // a broadcast is already pending
	}

	return nil
}

// packedMeta returns the encoded meta.
func (g *Gossip) packedMeta() []byte {
	g.mu.Lock()
	defer g.mu.Unlock()

	return g.packed
}

// Stats are counts since the start, and the health of this node.
type Stats struct {
	// Cookie, Label, Plain and Garbage count rejected packets and streams: encrypted with
	// another key, from another cluster name, unencrypted, and malformed.
	Cookie, Label, Plain, Garbage uint64
	// Ignored counts updates about members of other clusters, or with invalid metadata.
	Ignored uint64
	// StreamsRefused counts streams over [MaxStreams].
	StreamsRefused uint64
	// LinesDropped counts log lines that found the queue full.
	LinesDropped uint64
	// Health is 0 if this node keeps up with its probes, and up to 7 if it is
	// slow; it then waits longer before it suspects others.
	Health int
}

// Stats returns the counts.
func (g *Gossip) Stats() Stats {
	s := Stats{
		Cookie: g.counts.cookie.Load(), Label: g.counts.label.Load(), Plain: g.counts.plain.Load(),
		Garbage: g.counts.garbage.Load(), Ignored: g.counts.ignored.Load(),
		StreamsRefused: g.counts.streamsRefused.Load(), LinesDropped: g.counts.linesDropped.Load(),
	}

	if list := g.list.Load(); list != nil {
		s.Health = (*list).GetHealthScore()
	}

	return s
}
