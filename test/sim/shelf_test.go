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

// A shelf knows what clients were told about each process, and finds
// contradictions: what is in a process is a list that only grows, so the place of
// an entry in it tells the whole order.
type shelf struct {
	w     *world
	mu    sync.Mutex // guards the fields below
	books []*record
	next  uint32

	acked, reads, failed, unknown int
}

// A record is what is known of one process.
type record struct {
	addr    string
	shard   segue.ShardID
	lives   []*life         // by the tokens of their answers
	refused map[uint32]bool // entries that certainly were not written
}

// A life of a process ends when its state is lost.
type life struct {
	id      uint64
	entries map[int]uint32 // by place, from 1; those that were acknowledged or seen
	len     int            // the last place that is known
	token   segue.Token    // the highest
	settled bool           // its loss was seen to be reported: the cluster forgets that one day
}

// A view is what a client could know when it began a call.
type view struct {
	life  *life // the last one, nil if there was none
	len   int
	token segue.Token
}

func newShelf(w *world, processes int) *shelf {
	s := &shelf{w: w}

	for i := range processes {
		addr := segue.Address{Kind: kindName, Key: fmt.Sprint(i)}
		s.books = append(s.books, &record{
			addr: addr.String(), shard: segue.ShardOf(addr, w.plan.shards), refused: map[uint32]bool{},
		})
	}

	return s
}

func (r *record) view() view {
	if len(r.lives) == 0 {
		return view{}
	}

	l := r.lives[len(r.lives)-1]

	return view{l, l.len, l.token}
}

// begin returns what is known when a call begins, and a new id.
func (s *shelf) begin(r *record) (view, uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.next++

	return r.view(), s.next
}

// live finds the life that an answer is from. It must not be one that had ended
// when the call began, nor may its token be lower than one that was known then.
func (s *shelf) live(r *record, id uint64, token segue.Token, before view) *life {
	if token.Compare(before.token) < 0 {
		s.w.violate("%s: the answer has token %s, and %s was given before it was asked", r.addr, token, before.token)
	}

	i := slices.IndexFunc(r.lives, func(l *life) bool { return l.id == id })
	if i < 0 {
		i, _ = slices.BinarySearchFunc(r.lives, token, func(l *life, t segue.Token) int { return l.token.Compare(t) })
		r.lives = slices.Insert(r.lives, i, &life{id: id, entries: map[int]uint32{}})
	}

	if before.life != nil && i < slices.Index(r.lives, before.life) {
		s.w.violate("%s: an answer under %s from a state that was lost before %s", r.addr, token, before.token)
	}

	l := r.lives[i]

	if token.Compare(l.token) > 0 {
		l.token = token
	}

	return l
}

// place notes that an entry is at a place.
func (s *shelf) place(r *record, l *life, at int, id uint32) {
	if other, known := l.entries[at]; known && other != id {
		s.w.violate("%s: entry %d is %d and %d", r.addr, at, other, id)
	}

	if r.refused[id] {
		s.w.violate("%s: entry %d was refused, and is there at %d", r.addr, id, at)
	}

	l.entries[at] = id
	l.len = max(l.len, at)
}

// wrote notes the answer to a write.
func (s *shelf) wrote(r *record, before view, id uint32, got *receipt) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.acked++
	l := s.live(r, got.Life, got.Token, before)

	if l == before.life && got.Len <= before.len {
		s.w.violate("%s: entry %d was written at %d, where %d were there before", r.addr, id, got.Len, before.len)
	}

	s.place(r, l, got.Len, id)
}

// gave notes the answer to a read.
func (s *shelf) gave(r *record, before view, got *page) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.reads++
	l := s.live(r, got.Life, got.Token, before)

	if l == before.life && len(got.Entries) < before.len {
		s.w.violate("%s: %d entries were read, where %d were there before", r.addr, len(got.Entries), before.len)
	}

	seen := map[uint32]bool{}

	for i, id := range got.Entries {
		if seen[id] {
			s.w.violate("%s: entry %d is there twice", r.addr, id)
		}

		seen[id] = true
		s.place(r, l, i+1, id)
	}
}

// did notes a write that has no answer.
func (s *shelf) did(r *record, id uint32, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if errors.Is(err, segue.ErrOutcomeUnknown) || errors.Is(err, segue.ErrStorage) {
		s.unknown++
	} else {
		s.failed++
		r.refused[id] = true
	}
}

// client calls until ctx is done.
func (s *shelf) client(ctx context.Context, seed uint64) {
	random := rand.New(rand.NewPCG(s.w.plan.seed, seed))

	for ctx.Err() == nil {
		at := s.w.servers[random.IntN(len(s.w.servers))]
		r := s.books[random.IntN(len(s.books))]
		read, patience := random.IntN(4) == 0, time.Second<<random.IntN(5)

		at.wakes()

		if run := at.current(); run != nil {
			s.call(ctx, at, run, r, read, patience)
		}

		select {
		case <-time.After(time.Duration(random.ExpFloat64() * float64(s.w.plan.rest))):
		case <-ctx.Done():
		}
	}
}

// call makes one call through a node.
func (s *shelf) call(ctx context.Context, at *server, run *run, r *record, read bool, patience time.Duration) {
	before, id := s.begin(r)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()

	if read {
		got, err := node.Ask[page](ctx, run.Node.Node, r.addr, "read", nil)
		at.wakes()

		if err == nil && !run.Crashed() {
			s.gave(r, before, &got)
		}

		return
	}

	got, err := node.Call[receipt](ctx, run.Node.Node, r.addr, write{id, s.w.plan.copies})
	at.wakes()

	switch {
	case run.Crashed(): // nobody got the answer
	case err != nil:
		s.did(r, id, err)
	default:
		s.wrote(r, before, id, &got)
	}
}

// audit reads every process through a node and compares it with all that was
// acknowledged. What is missing must have been reported as lost.
func (s *shelf) audit(ctx context.Context, run *run) error {
	ended := map[*record][]*life{}

	for _, r := range s.books {
		before, _ := s.begin(r)

		got, err := node.Ask[page](ctx, run.Node.Node, r.addr, "read", nil)
		if err != nil && !errors.Is(err, segue.ErrNotFound) {
			return fmt.Errorf("%s: %w", r.addr, err)
		}

		if err == nil {
			s.gave(r, before, &got)
		}

		if lives := s.ended(r, before, got.Life); len(lives) > 0 {
			ended[r] = lives
		}
	}

	if s.w.servers[0].store != nil && len(ended) > 0 {
		return fmt.Errorf("%d durable processes were lost", len(ended))
	}

	if s.w.plan.gentle && len(ended) > 0 {
		return fmt.Errorf("%d processes were lost, and no node was away for long", len(ended))
	}

	if err := s.copies(ctx, run); err != nil {
		return err
	}

	// This node may hear of a loss later than others.
	_, err := s.w.within(ctx, time.Second, func(ctx context.Context) error { return reported(ctx, run, ended) })

	return err
}

// reported settles the lives whose loss a node knows, and returns an error if there
// are others.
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
				return fmt.Errorf("%s lost %d entries, the last under %s, and that was not reported: %+v", r.addr, l.len, l.token, losses)
			}
		}
	}

	return nil
}

// ended returns the lives that were known before a read and are not settled, but for
// the one that it found: 0 if there was none.
func (s *shelf) ended(r *record, before view, now uint64) []*life {
	s.mu.Lock()
	defer s.mu.Unlock()

	known := slices.Clone(r.lives[:slices.Index(r.lives, before.life)+1])

	return slices.DeleteFunc(known, func(l *life) bool { return l.settled || l.id == now })
}
