package host

import (
	"fmt"
	"math"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// An update encodes the outcome of one turn for the store and for the nodes that hold a copy: the
// source or the mirror, and the standby that is replacing the mirror. They may run different
// releases. They get a delta: the changed entries of a state with containers, or a patch of any
// other large state.
type update struct {
	h  *Host
	p  *process
	e  *handoff.Effect
	to handoff.Peer // the source or the mirror, if there is one

	// At most one of these tracks the changed entries.
	followed bool             // the state tracks them itself: cheaper, but only for one recipient and no copy in progress
	changes  *section.Changes // for all other cases

	state []byte          // see [image.Envelope].State; may be nil
	whole bool            // no delta may build on the stored and mirrored copies
	ids   []handoff.Entry // the request IDs of a restored process, which the other nodes lack
}

// numbered reports whether a turn increments the version of its process.
func numbered(e *handoff.Effect) bool { return e.Timer != "" || e.Request.N != 0 }

// begin starts tracking changes, before the handler runs.
func (u *update) begin() {
	h := u.h
	p := u.p
	e := u.e
	if numbered(e) {
		h.observers.writing(p.Addr)
	}

	if !p.HasContainers() {
		return
	}

	storeOnly, single := e.Store && !e.Seal, !e.Copying && e.Standby == (handoff.Peer{})
	if u.to == (handoff.Peer{}) && (storeOnly || single) {
		p.EndCopy()
	}

	if !e.Exists || e.Ver == 0 || !numbered(e) || h.load(p) != nil || p.State == nil {
		return
	}

	u.whole = p.HasShelf() || e.Request.Body.Name == RewriteMessage

	switch {
	case u.whole:
	case storeOnly, !single && (p.Divides(h.images.Peer(u.to)) || p.Divides(h.images.Peer(e.Standby))):
		u.changes = p.kind.Layout.Record(p.State)
	case single && e.Seal && !u.opaque() && p.Divides(h.images.Peer(u.to)):
		p.kind.Layout.Follow(p.State, false)
		u.followed = true
	}
}

// opaque reports whether the turn runs for a source that cannot read the process.
func (u *update) opaque() bool { return u.p.opaque && u.e.Mode == handoff.Exec }

// finish adds the records to the outcome. It must precede the next turn. The state is its encoding, if that is known.
func (u *update) finish(res *handoff.Ran, state []byte) {
	u.state = state
	if u.changes != nil {
		defer u.changes.End()
	}

	e := u.e

	if u.p.adopted {
		u.p.adopted = false
		u.ids = u.h.driver.RequestIDs(u.p.shard, u.p.Addr)
		res.Reply.Body.Name = e.Request.Body.Name // other nodes take a record's request IDs only if the reply names a built-in turn
	}

	if res.Refusal != "" || !numbered(e) {
		return
	}

	if e.Seal && e.Standby != (handoff.Peer{}) {
		res.Standby = &handoff.Ran{Reply: res.Reply}
		u.replicate(e.Standby, res.Standby)
	}

	if e.Seal && (res.Standby == nil || u.to != handoff.Peer{}) { // a standby may outlast the mirror
		u.replicate(u.to, res)
	}

	if e.Store && e.Mode == handoff.Local {
		u.store(res)
	}
}

// abandon completes an outcome whose records were not made, because a conversion for another node has ended the goroutine.
func (u *update) abandon(res *handoff.Ran, err error) {
	res.Record, res.Failed = handoff.Sealed{}, err.Error()
	res.Standby = &handoff.Ran{Failed: res.Failed}

	if !u.e.Store || u.e.Mode != handoff.Local {
		return
	}

	// Capturing u or res would move them to the heap in every turn.
	whole, stored := update{h: u.h, p: u.p, e: u.e, ids: u.ids}, handoff.Ran{}
	if image.Isolate(func() error { whole.store(&stored); return nil }) != nil {
		stored.Unstored = res.Failed
	}

	res.Stored, res.Unstored = stored.Stored, stored.Unstored
}

func (u *update) envelope() image.Envelope {
	return image.Envelope{Ver: u.e.Ver + 1, Table: u.ids, State: u.state}
}

// replicate encodes the outcome for another node.
func (u *update) replicate(peer handoff.Peer, res *handoff.Ran) {
	to := u.h.images.Peer(peer)

	sealed, err := u.sealFor(to, res)
	if err != nil {
		res.Failed, sealed = err.Error(), handoff.Sealed{}
	}

	res.Record, res.Kept = sealed, u.h.images.AdaptReply(&u.p.Content, to, u.e.Request.Client, &res.Reply.Body)
}

// sealFor returns the record for a peer. If that is a patch, it adds the store's record to res.
func (u *update) sealFor(to image.Audience, res *handoff.Ran) (handoff.Sealed, error) {
	if u.p.HasContainers() || u.opaque() || u.e.Standby != (handoff.Peer{}) {
		return u.seal(to)
	}

	env, err := u.h.envelope(u.p, u.envelope())
	if err != nil {
		return handoff.Sealed{}, err
	}

	patch, err := u.h.images.EncodePatch(&u.p.Content, to, u.e.Link, env, u.e.Store)
	res.Stored = patch.Whole

	return patch.Record, err
}

// store encodes the outcome for the store, unless the record that was encoded for the mirror can be stored.
func (u *update) store(res *handoff.Ran) {
	var err error

	switch mirrored := res.Record.Bytes != nil; {
	case mirrored && (!u.e.Whole || res.Record.Base == 0 || res.Stored.Bytes != nil):
	case mirrored: // the mirror may take over, and must be able to read it
		res.Stored, err = u.sealWhole(u.h.images.Peer(u.to))
	case u.changes != nil && u.p.State != nil && !u.e.Whole:
		res.Stored, err = u.seal(image.Store())
	default:
		res.Stored, err = u.sealWhole(image.Store())
	}

	if err != nil {
		u.h.log.Error("failed to encode a durable process; its calls fail until a turn repairs its state",
			"process", u.p.Addr.String(), "err", err)
		res.Stored, res.Unstored = handoff.Sealed{}, err.Error()
	}
}

func (u *update) sealWhole(to image.Audience) (handoff.Sealed, error) {
	whole, err := u.h.encode(u.p, to, u.envelope())

	return whole.Root, err
}

// seal returns a delta if the audience can apply one, and otherwise a whole record.
func (u *update) seal(to image.Audience) (handoff.Sealed, error) {
	p := u.p
	if u.opaque() {
		return u.sealWhole(image.Opaque())
	}

	env, err := u.h.envelope(p, u.envelope())
	if err != nil {
		return handoff.Sealed{}, err
	}

	var changed section.Piece

	switch {
	case u.whole:
		return u.sealWhole(to)
	case u.changes != nil && p.Divides(to):
		changed, err = u.changes.Piece(p.State)
	case u.followed && p.State != nil:
		changed, err = p.kind.Layout.Take(p.State, math.MaxInt)
		p.kind.Layout.Unfollow(p.State)
	default:
		return u.h.images.EncodeRecord(&p.Content, to, env)
	}

	if err != nil {
		return handoff.Sealed{}, fmt.Errorf("%s: %w", p.Addr, err)
	}

	return u.h.images.EncodeDelta(&p.Content, changed, to, env)
}
