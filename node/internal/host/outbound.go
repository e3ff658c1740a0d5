package host

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

const (
	largeState = 128 << 10             // from this size on, in bytes, a state with containers travels in pieces
	chunkBytes = 256 << 10             // a piece should have that many
	lastBytes  = 64 << 10              // that much may be left for the flip at first
	lastRounds = 4                     // after so many it doubles with each
	lastMost   = 4 << 20               // and later; or change in a turn elsewhere. A record has room for the rest beside
	maxRounds  = 12                    // after that the process waits until all is sent
	maxHold    = 50 * time.Millisecond // for which a turn waits for its copy before that
	sampled    = 16                    // entries that tell how large a container is
)

// large is what a node has to know of a process whose state travels in pieces.
type large struct {
	out     *outbound         // it is sent to a target
	in      *inbound          // it comes, or runs elsewhere
	foreign map[string][]byte // entries of containers that this release does not have
}

// outbound is the copy of a large process that is made while it serves. It is used
// by one piece of work at a time.
type outbound struct {
	session segue.SessionID
	since   time.Time
	state   any          // that is copied: another one begins anew
	hash    segue.Digest // of the pieces so far
	begun   bool         // there were some

	entries, bytes int  // sent so far
	round          int  // how often all that had changed was sent
	left, of       int  // entries until the end of the round, and at its beginning
	waiting        int  // changed entries that were left by the last piece
	slow           bool // the process changes faster than it is sent: its turns wait for pieces
	stop           bool // even so: it waits until all is sent
	foreign        bool // those of other releases were sent
}

// outboundOf returns the copy of a process that is about to be flipped, and begins one
// if it is large. Nil: it travels whole.
func (h *Host) outboundOf(p *process, e *handoff.Effect, to handoff.Peer) *outbound {
	if e.Lost || p.poisoned() != "" || !h.divides(p, to) {
		return nil
	}

	if l := p.large; l != nil && l.out != nil && l.out.session == e.Session && l.out.state == p.state {
		return l.out
	}

	if !h.divided(p, to) {
		return nil
	}

	return h.begin(p, e.Session)
}

// begin begins a copy of a process.
func (*Host) begin(p *process, s segue.SessionID) *outbound {
	p.kind.layout.Follow(p.state, true)
	p.large = &large{out: &outbound{session: s, state: p.state, since: time.Now()}, foreign: p.foreign()}

	return p.large.out
}

// foreign returns the entries of a process that this release cannot read.
func (p *process) foreign() map[string][]byte {
	if p.large == nil {
		return nil
	}

	return p.large.foreign
}

// divided reports whether a process has to travel in pieces: if it is large, and if
// its entries are converted or have been, since each keeps what other releases know
// of it.
func (h *Host) divided(p *process, to handoff.Peer) bool {
	plan, l := h.planOf(to, p.kind.Name), p.kind.layout

	return plan.LocalHead != plan.PeerHead && l.Entries(p.state) > 0 || len(p.foreign()) > 0 ||
		l.Lefts(section.Piece{State: p.state}) || h.isLarge(p)
}

// divides reports whether the state of a process, which it loads, can travel in
// pieces between this node and a peer. The zero peer is the node's store.
func (h *Host) divides(p *process, peer handoff.Peer) bool {
	return p.kind != nil && p.kind.layout != nil && (peer == handoff.Peer{} || h.planOf(peer, p.kind.Name).Pieces) &&
		h.load(p) == nil && p.state != nil
}

// isLarge guesses the size of a state from some of its entries.
func (h *Host) isLarge(p *process) bool {
	all := p.kind.layout.Entries(p.state)
	if all == 0 {
		return false
	}

	some := p.kind.layout.Sample(p.state, sampled)

	b, err := p.kind.State.EncodeAs(&schema.Ctx{Share: schema.Entries}, some.State, p.kind.State.Head())

	return err != nil || len(b)/some.Entries*all > largeState
}

// sealAll encodes a process on which no turn runs any more, with the pieces that
// belong before its record: for a later start of this node, or for [opaquePeer].
func (h *Host) sealAll(p *process, to handoff.Peer, e *handoff.Effect) (handoff.Sealed, [][]byte, error) {
	if e.Lost || p.poisoned() != "" || p.kind == nil || p.kind.layout == nil || h.load(p) != nil || p.state == nil || !h.divided(p, to) {
		sealed, err := h.seal(p, to, e.Ver, e)

		return sealed, nil, err
	}

	var all [][]byte

	for o := h.begin(p, 0); ; {
		piece, last, err := o.next(p.kind.layout)
		if err != nil {
			return handoff.Sealed{}, nil, err
		}

		pieces, err := h.encodeChunk(p, piece, to, !o.begun, lastMost)
		if err != nil {
			return handoff.Sealed{}, nil, err
		}

		if !last {
			o.sent(piece.Entries, pieces)
			all = append(all, pieces...)

			continue
		}

		foreign, err := h.encodeForeign(p, to, h.wireVersion(to, p.kind.State))
		if err != nil {
			return handoff.Sealed{}, nil, err
		}

		o.sent(0, foreign)

		all = append(all, foreign...)
		sealed, err := h.sealExtract(p, to, e.Ver, e, &extract{
			state: p.kind.layout.Root(p.state), piece: pieces[0], before: o.hash, ahead: all,
		})

		return sealed, all, err
	}
}

// sample returns the ordinary fields and some entries of a process, if it is large.
func (h *Host) sample(p *process) *extract {
	if p.kind == nil || p.kind.layout == nil || h.load(p) != nil || p.state == nil || !h.isLarge(p) {
		return nil
	}

	l := p.kind.layout
	x := &extract{state: l.Root(p.state)}
	l.Adopt(x.state, l.Sample(p.state, sampled).State)

	return x
}

// next takes entries for the next piece. It reports whether that is all, so that the
// process can be flipped.
func (o *outbound) next(l *section.Layout) (piece section.Piece, last bool, err error) {
	changed, all := l.Waiting(o.state)

	if all && o.left <= 0 {
		if o.round++; o.round > 1 && !o.few(changed) && changed > o.of*7/10 || o.round == maxRounds {
			o.slow, o.stop = true, o.slow
		}

		o.left, o.of = changed, changed
	}

	if last = all && o.few(changed); last {
		piece, err = l.Take(o.state, changed)

		return piece, true, err
	}

	most := o.most()
	if o.slow { // twice what is new, so that less is left each time
		most = max(most, min(2*(changed-o.waiting), most*(lastMost/chunkBytes)))
	}

	piece, err = l.Take(o.state, most)
	if all {
		o.left -= piece.Entries
	}

	o.waiting = changed - piece.Entries

	return piece, false, err
}

// few reports whether so many changed entries may go in the flip.
func (o *outbound) few(changed int) bool {
	return o.entries > 0 && changed*(o.bytes/o.entries+1) <= min(lastBytes<<max(o.round-lastRounds, 0), lastMost) || changed == 0
}

// sent notes pieces that leave.
func (o *outbound) sent(entries int, pieces [][]byte) {
	o.begun = true
	o.entries += entries

	for _, b := range pieces {
		o.bytes += len(b)
		o.hash = handoff.ChainPiece(o.hash, b)
	}
}

// thawed ends a freeze: turns may run again, for what was taken never changes.
func (h *Host) thawed(p *process, e *handoff.Effect) {
	h.driver.Frozen(p.shard, []handoff.Frozen{{Process: p.addr, Turn: e.Turn}})
}

// flowForeign sends the entries that this release cannot read: nothing changes them.
func (h *Host) flowForeign(p *process, o *outbound, e *handoff.Effect, to handoff.Peer) error {
	pieces, err := h.encodeForeign(p, to, h.wireVersion(to, p.kind.State))
	if err != nil {
		return err
	}

	o.foreign = true
	o.sent(0, pieces)
	h.thawed(p, e)
	h.driver.Pieces(p.shard, p.addr, e.Session, pieces, true)

	return nil
}

// catchUp holds a process that changes faster than it is sent: until the pieces
// before have come, so that there are few turns for each, and after too many rounds
// until few entries are left. It reports false if the process does not move any more.
func (h *Host) catchUp(p *process, o *outbound, e *handoff.Effect, t *task) (moves bool, err error) {
	if !o.stop {
		return h.driver.Landed(p.shard, p.addr, e.Session, maxHold, handoff.WritesThrottled), nil
	}

	changed, _ := p.kind.layout.Waiting(o.state)
	if pause := o.takes(changed); t.pause > 0 && pause > t.pause {
		return true, fmt.Errorf("its entries change faster than they can be sent: the pause would be %v, but the limit is %v",
			pause.Round(time.Millisecond), t.pause)
	}

	for !o.few(changed) {
		if !h.driver.Landed(p.shard, p.addr, e.Session, maxHold, handoff.WritesStopped) {
			return false, nil
		}

		piece, err := p.kind.layout.Take(o.state, o.most())
		if err != nil {
			return true, err
		}

		pieces, err := h.encodeChunk(p, piece, t.to, false, wire.MaxBulkFrame)
		if err != nil {
			return true, err
		}

		o.sent(piece.Entries, pieces)
		h.driver.Pieces(p.shard, p.addr, e.Session, pieces, false)

		changed, _ = p.kind.layout.Waiting(o.state)
	}

	return true, nil
}

// takes predicts how long it takes to send so many entries, by those before.
func (o *outbound) takes(entries int) time.Duration {
	return time.Duration(float64(time.Since(o.since)) * float64(entries) / float64(max(o.entries, 1)))
}

// most returns how many entries the next piece should have.
func (o *outbound) most() int {
	if o.entries == 0 {
		return sampled
	}

	return max(chunkBytes/(o.bytes/o.entries+1), 1)
}

// flow goes on with the copy of a process that is frozen. It reports false if the
// process can be flipped, with the last piece, and the freeze goes on.
func (h *Host) flow(p *process, o *outbound, e *handoff.Effect, t *task) (last *extract, flowing bool, err error) {
	to := t.to

	if o.slow {
		if moves, err := h.catchUp(p, o, e, t); err != nil {
			return nil, false, err
		} else if !moves {
			h.thawed(p, e)

			return nil, true, nil
		}
	}

	if changed, all := p.kind.layout.Waiting(o.state); all && o.few(changed) && !o.foreign && len(p.foreign()) > 0 {
		return nil, true, h.flowForeign(p, o, e, to)
	}

	piece, isLast, err := o.next(p.kind.layout)
	if err != nil {
		return nil, false, err
	}

	if isLast {
		pieces, err := h.encodeChunk(p, piece, to, !o.begun, lastMost)
		if err != nil {
			return nil, false, err
		}

		if len(pieces) == 1 {
			return &extract{state: p.kind.layout.Root(p.state), piece: pieces[0], before: o.hash}, false, nil
		}

		o.sent(piece.Entries, pieces) // more than it seemed
		h.thawed(p, e)
		h.driver.Pieces(p.shard, p.addr, e.Session, pieces, false)

		return nil, true, nil
	}

	changed, all := p.kind.layout.Waiting(o.state)
	few := all && o.few(changed)

	if !o.slow {
		h.thawed(p, e)
	}

	pieces, err := h.encodeChunk(p, piece, to, !o.begun, wire.MaxBulkFrame)
	if o.slow {
		h.thawed(p, e)
	}

	if err != nil {
		h.driver.Unfit(p.shard, p.addr, e.Session, err.Error())

		return nil, true, nil
	}

	o.sent(piece.Entries, pieces)
	h.driver.Pieces(p.shard, p.addr, e.Session, pieces, few)

	return nil, true, nil
}
