//go:build scenarios || simulation

package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// A history records the replies that clients received from each process, and detects contradictions. Each state is an
// append-only list, so the positions of its entries define a total order.
type history struct {
	w         *world
	mu        sync.Mutex // guards the fields below
	processes []*record
	next      uint32

	acked, reads, failed, unknown int
}

// A record is the history of one process.
type record struct {
	addr    string
	shard   segue.ShardID
	lives   []*life         // sorted by fencing token
	refused map[uint32]bool // entries whose write definitely failed
}

// A life of a process ends when its state is lost.
type life struct {
	id      uint64
	entries map[int]uint32 // acknowledged or observed entries by position, from 1
	len     int            // the highest known position
	token   segue.Token    // the highest token seen
	settled bool           // the cluster has reported its loss; such reports expire
}

// A view is the known state of a process at the start of a call.
type view struct {
	life  *life // the latest life, or nil
	len   int
	token segue.Token
}

func newHistory(w *world, processes int) *history {
	h := &history{w: w}

	for i := range processes {
		addr := segue.Address{Kind: kindName, Key: fmt.Sprint(i)}
		h.processes = append(h.processes, &record{
			addr: addr.String(), shard: segue.ShardOf(addr, w.plan.shards), refused: map[uint32]bool{},
		})
	}

	return h
}

func (r *record) view() view {
	if len(r.lives) == 0 {
		return view{}
	}

	l := r.lives[len(r.lives)-1]

	return view{l, l.len, l.token}
}

// begin returns the view at the start of a call, and a new entry ID.
func (h *history) begin(r *record) (view, uint32) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.next++

	return r.view(), h.next
}

// live returns the life that produced a reply. It reports a violation if that life had ended before the call began, or
// if the token is lower than one seen before the call.
func (h *history) live(r *record, id uint64, token segue.Token, before view) *life {
	if token.Compare(before.token) < 0 {
		h.w.violate("%s: the reply has token %s, but %s was seen before the call", r.addr, token, before.token)
	}

	i := slices.IndexFunc(r.lives, func(l *life) bool { return l.id == id })
	if i < 0 {
		i, _ = slices.BinarySearchFunc(r.lives, token, func(l *life, t segue.Token) int { return l.token.Compare(t) })
		r.lives = slices.Insert(r.lives, i, &life{id: id, entries: map[int]uint32{}})
	}

	if before.life != nil && i < slices.Index(r.lives, before.life) {
		h.w.violate("%s: a reply with token %s came from a state that was lost before %s", r.addr, token, before.token)
	}

	l := r.lives[i]

	if token.Compare(l.token) > 0 {
		l.token = token
	}

	return l
}

// place records the position of an entry.
func (h *history) place(r *record, l *life, at int, id uint32) {
	if other, known := l.entries[at]; known && other != id {
		h.w.violate("%s: entry %d is %d and %d", r.addr, at, other, id)
	}

	if r.refused[id] {
		h.w.violate("%s: entry %d was refused, but appears at position %d", r.addr, id, at)
	}

	l.entries[at] = id
	l.len = max(l.len, at)
}

// recordWrite checks and records the reply to a write.
func (h *history) recordWrite(r *record, before view, id uint32, got *receipt) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.acked++
	l := h.live(r, got.Life, got.Token, before)

	if l == before.life && got.Len <= before.len {
		h.w.violate("%s: entry %d was written at position %d, but %d entries existed before the call", r.addr, id, got.Len, before.len)
	}

	h.place(r, l, got.Len, id)
}

// recordRead checks and records the reply to a read.
func (h *history) recordRead(r *record, before view, got *page) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.reads++
	l := h.live(r, got.Life, got.Token, before)

	if l == before.life && len(got.Entries) < before.len {
		h.w.violate("%s: stale read of %d entries; %d existed before the call", r.addr, len(got.Entries), before.len)
	}

	seen := map[uint32]bool{}

	for i, id := range got.Entries {
		if seen[id] {
			h.w.violate("%s: entry %d is duplicated", r.addr, id)
		}

		seen[id] = true
		h.place(r, l, i+1, id)
	}
}

// recordFailure records a write that returned an error.
func (h *history) recordFailure(r *record, id uint32, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if errors.Is(err, segue.ErrOutcomeUnknown) || errors.Is(err, segue.ErrStorage) {
		h.unknown++
	} else {
		h.failed++
		r.refused[id] = true
	}
}

// client makes random calls until ctx is done.
func (h *history) client(ctx context.Context, seed uint64) {
	random := rand.New(rand.NewPCG(h.w.plan.seed, seed))

	for ctx.Err() == nil {
		at := h.w.servers[random.IntN(len(h.w.servers))]
		r := h.processes[random.IntN(len(h.processes))]
		read, patience := random.IntN(4) == 0, time.Second<<random.IntN(5)

		at.wakes()

		if run := at.current(); run != nil {
			h.call(ctx, at, run, r, read, patience)
		}

		select {
		case <-time.After(time.Duration(random.ExpFloat64() * float64(h.w.plan.rest))):
		case <-ctx.Done():
		}
	}
}

// call makes one call through a node.
func (h *history) call(ctx context.Context, at *server, run *run, r *record, read bool, patience time.Duration) {
	before, id := h.begin(r)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()

	if read {
		got, err := node.Ask[page](ctx, run.Node.Node, r.addr, "read", nil)
		at.wakes()

		if err == nil && !run.Crashed() {
			h.recordRead(r, before, &got)
		}

		return
	}

	got, err := node.Call[receipt](ctx, run.Node.Node, r.addr, write{id, h.w.plan.copies})
	at.wakes()

	switch {
	case run.Crashed(): // the caller died with its node
	case err != nil:
		h.recordFailure(r, id, err)
	default:
		h.recordWrite(r, before, id, &got)
	}
}

// audit reads every process through a node and compares it with the acknowledged writes. The cluster must have reported
// any missing state as lost.
func (h *history) audit(ctx context.Context, run *run) error {
	ended := map[*record][]*life{}

	for _, r := range h.processes {
		before, _ := h.begin(r)

		got, err := node.Ask[page](ctx, run.Node.Node, r.addr, "read", nil)
		if err != nil && !errors.Is(err, segue.ErrNotFound) {
			return fmt.Errorf("%s: %w", r.addr, err)
		}

		if err == nil {
			h.recordRead(r, before, &got)
		}

		if lives := h.ended(r, before, got.Life); len(lives) > 0 {
			ended[r] = lives
		}
	}

	if h.w.servers[0].store != nil && len(ended) > 0 {
		return fmt.Errorf("%d durable processes were lost", len(ended))
	}

	if h.w.plan.gentle && len(ended) > 0 {
		return fmt.Errorf("%d processes were lost although all outages were short", len(ended))
	}

	if err := h.copies(ctx, run); err != nil {
		return err
	}

	// This node may learn of a loss later than the others.
	_, err := h.w.within(ctx, time.Second, func(ctx context.Context) error { return reported(ctx, run, ended) })

	return err
}

// reported marks the lives whose loss a node reports as settled, and returns an error if any remain.
func reported(ctx context.Context, run *run, ended map[*record][]*life) error {
	losses, err := run.Admin().Losses(ctx)
	if err != nil {
		return fmt.Errorf("losses: %w", err)
	}

	for r, lives := range ended {
		for _, l := range lives {
			l.settled = l.settled || slices.ContainsFunc(losses, func(x admin.Loss) bool {
				return x.Shard == r.shard && x.Index > uint64(l.token.Epoch)
			})

			if !l.settled {
				return fmt.Errorf("%s: unreported loss of %d entries, the last with token %s; reported losses: %+v", r.addr, l.len, l.token, losses)
			}
		}
	}

	return nil
}

// ended returns the unsettled lives that were known before a read, except for now, the life that the read found (0 for
// none).
func (h *history) ended(r *record, before view, now uint64) []*life {
	h.mu.Lock()
	defer h.mu.Unlock()

	known := slices.Clone(r.lives[:slices.Index(r.lives, before.life)+1])

	return slices.DeleteFunc(known, func(l *life) bool { return l.settled || l.id == now })
}
