package image

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/base/syncmap"
)

// The entries, without content, that every node has in its introduction.
//
// Kept for 0.7.0: that release takes a node without them for an old one.
const (
	ExtLargeState = "large-state" // it accepts time zones, and states up to the limits for transfers
	ExtPatches    = "patches"     // it applies patches
	ExtMajors     = "majors"      // it exchanges processes across a [schema.Restart]
)

// A Codec encodes the processes of one node and tracks what its peers can read. Its fields are
// set before its first use. Its methods may be called concurrently for different processes.
type Codec struct {
	Kinds map[string]*Kind
	Now   clock.Clock
	// Time returns the cluster's time, for timestamps in states and records.
	Time func() clustertime.Instant
	// TrimResidue drops the residue that no running release needs.
	TrimResidue func(state schema.Schema, r schema.Residue) schema.Residue
	// Drop decides whether a forwarded message may lose values; see [codec.Schema.Offer]. Optional.
	Drop func(message string) error
	// PatchBudget limits the memory for the previous records from which patches are computed, in bytes, and
	// likewise that for the next snapshots. Without it, no patches are made.
	PatchBudget func() int64
	// Consent says which changes of major version an operator has accepted. If it is nil, none is.
	Consent Consent

	bases     cache[base]
	encodings cache[encoding]
	plans     syncmap.Map // handoff.Peer -> agreement
	stale     map[handoff.Peer]bool
	metOlder  syncmap.Map // name of a kind -> struct{}
	shelved   syncmap.Map // name of a kind -> struct{}
}

// Agree records the plans for a peer: for each schema, the version in which the two nodes exchange it.
// Incompatible schemas give an error. A session that parks processes on the peer ignores the error, and sends
// their states in this release's version.
func (x *Codec) Agree(with handoff.Peer, list []schema.Plan) (refusal error) {
	a := agreement{plans: map[string]schema.Plan{}}

	for _, p := range list {
		if x.mayCross(with, &p) {
			p.Wire, p.Pieces = 0, false // each side sends whole records in its own version

			if with.Inc != 0 {
				x.shelved.Store(p.Kind, struct{}{}) // passive processes move undecoded, so assume that some have a shelf
			}
		} else if p.Refused() || p.NeedsAcceptance() {
			refusal = cmp.Or(refusal, fmt.Errorf("%s: %w", p, segue.ErrRefused))

			continue
		}

		a.plans[p.Kind] = p

		if x.Kinds[p.Kind] == nil && p.Wire != 0 {
			a.olderMessages = a.olderMessages || p.PeerHead < p.LocalHead
			a.newerMessages = a.newerMessages || p.PeerHead > p.LocalHead
		}
	}

	x.plans.Store(with, a)

	return refusal
}

// Agreed reports whether there are plans for a peer.
func (x *Codec) Agreed(with handoff.Peer) bool {
	_, ok := x.plans.Load(with)

	return ok
}

// Sweep frees the plans of peers that were gone at two sweeps in a row; at the first, work for them may still be
// in flight. It also frees the expired values of its caches. Only one goroutine may call it.
func (x *Codec) Sweep(gone func(handoff.Peer) bool) {
	if x.bases.bytes.Load()+x.encodings.bytes.Load() > 0 {
		x.bases.sweep(x.Now())
		x.encodings.sweep(x.Now())
	}

	stale := map[handoff.Peer]bool{}

	for key := range x.plans.Range {
		switch p := key.(handoff.Peer); {
		case !gone(p):
		case x.stale[p]:
			x.plans.Delete(p)
		default:
			stale[p] = true
		}
	}

	x.stale = stale
}

// Peer returns the audience of another node.
func (x *Codec) Peer(p handoff.Peer) Audience {
	a := Audience{reader: peer, node: p.Node}
	if agreed, ok := x.plans.Load(p); ok {
		a.agreement = agreed.(agreement)
	}

	return a
}

// Downgrades reports whether a peer has an older version of anything that a process of a kind can hold.
func (x *Codec) Downgrades(p handoff.Peer, kindName string) bool {
	k, to := x.Kinds[kindName], x.Peer(p)

	return k != nil && (to.OlderMessages() || to.Version(k.State) < k.State.Head())
}

// Inherits reports whether this release can read and append to the records of a kind that a peer stored. The
// records keep their schema version until they are next written. That is safe because package preflight refuses a
// release that can no longer convert from a stored version.
func (x *Codec) Inherits(p handoff.Peer, kindName string) bool {
	from := x.Peer(p)
	plan := from.Plan(kindName)
	readsState := plan.LocalHead == plan.PeerHead || (plan.Converter == schema.Local && plan.Wire != 0)

	return x.Kinds[kindName] == nil || (readsState && !from.NewerMessages())
}

// AdaptRequest converts a request that is forwarded to a peer. If the peer's release cannot
// express it, it keeps its version and is refused there.
func (x *Codec) AdaptRequest(to Audience, process segue.Address, b *handoff.Body) {
	if s := x.Kinds[process.Kind].message(b.Name).Request; s != nil {
		_ = s.Offer(b, to.Version(s), x.Drop)
	}
}

// AdaptReply returns a reply in the form in which a peer must cache it, or nil if it needs no conversion. A
// request with an idempotency key may be retried by a caller on the peer's older release, which must be able to
// read the cached reply.
func (x *Codec) AdaptReply(c *Content, to Audience, client handoff.ClientID, b *handoff.Body) (adapted *handoff.Body) {
	if client.Once() && b.Codec == handoff.CodecMsgpack {
		if s := c.kind.message(b.Name).Reply; s != nil && schema.Version(b.Version) > to.Version(s) {
			adapted = new(*b)
			c.kind.ConvertReply(adapted, b.Codec, uint32(to.Version(s)))
		}
	}

	return adapted
}

// AdaptTable applies [Codec.AdaptReply] to a reply table, which it copies if anything changes.
func (x *Codec) AdaptTable(c *Content, to Audience, table []handoff.Entry) []handoff.Entry {
	shared := true

	for i := range table {
		b := x.AdaptReply(c, to, table[i].Client, &table[i].Reply.Body)
		if b == nil {
			continue
		}

		if shared {
			table, shared = slices.Clone(table), false
		}

		table[i].Reply.Body = *b
	}

	return table
}

// AdaptStoredReplies is [Codec.AdaptTable] for a store that a peer may read.
func (x *Codec) AdaptStoredReplies(p handoff.Peer, process segue.Address, table []handoff.Entry) []handoff.Entry {
	to := x.Peer(p)
	if !to.OlderMessages() {
		return table
	}

	c := x.NewContent(process)

	return x.AdaptTable(&c, to, table)
}
