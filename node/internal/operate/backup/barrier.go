package backup

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const (
	// HoldLease is how long a barrier stays up after the coordinator last renewed it.
	HoldLease = 10 * time.Second
	// A message waits for weakPatience at a weak barrier.
	weakPatience = time.Second
	// MaxCopied bounds the cache of processes that are known to be copied.
	maxCopied = 1 << 16
	// MaxUnsettled bounds the deliveries that a [HoldResponse] names.
	maxUnsettled = 256
)

var errDisplaced = fmt.Errorf("another backup was more urgent: %w", segue.ErrRefused)

// A HoldRequest raises, renews or lowers the barrier of a node. It is part of the wire format.
type HoldRequest struct {
	Backup string `msgpack:"b"`
	End    bool   `msgpack:"e"`
	// Weak is set while a [Job] waits for a [Feed]. Its barrier then gives way to any other backup, and to a message that it would delay
	// for long, because the coordinator's release is still being tested.
	Weak bool `msgpack:"w,omitempty"`
}

// A HoldResponse describes the message deliveries that began before the node's [Barrier] was raised. It is part of
// the wire format.
type HoldResponse struct {
	// Bypassed is set if this request raised the barrier and the node has delivered messages before, or if a weak barrier has given way.
	Bypassed bool `msgpack:"b"`
	// Unsettled has the sender and then the receiver of each delivery that began before the barrier and is still in
	// progress.
	Unsettled []string `msgpack:"u"`
	More      bool     `msgpack:"m"` // Unsettled is truncated
}

// A CopyRequest asks the coordinator to copy processes now, unless it already has. It is part of the wire format.
type CopyRequest struct {
	Backup    string   `msgpack:"b"`
	Processes []string `msgpack:"p"`
}

// A Barrier keeps this node from delivering a message before the running backup, if any, has copied
// its sender and its receiver.
type Barrier struct {
	Peers *peer.Client

	mu        sync.Mutex // guards the fields below
	current   *hold
	inFlight  map[delivery]int
	delivered bool
	displaced string // the last backup whose weak barrier has given way to another
}

// A hold is the barrier of one backup.
type hold struct {
	backup      string
	coordinator segue.NodeID
	until       time.Time
	copied      map[segue.Address]bool
	weak        bool
	bypassed    bool
	fed, sated  atomic.Bool // the backup has begun, and has ceased, to accept a [Feed]
}

type delivery struct {
	from, to segue.Address
	under    *hold // nil if no backup was running
}

// active returns nil if no backup is running. The lock is held.
func (b *Barrier) active() *hold {
	if b.current != nil && time.Now().After(b.current.until) {
		b.current = nil
	}

	return b.current
}

// Deliver calls send when a message may be delivered. Its own errors match [segue.ErrRetry].
func (b *Barrier) Deliver(ctx context.Context, from, to segue.Address, send func() error) error {
	d, copied := b.begin(from, to)
	defer b.end(d)

	if !copied {
		if err := b.awaitCopies(ctx, d); err != nil {
			return segue.FromCode(segue.ErrRetry.Code(), "waiting for a backup: "+err.Error())
		}
	}

	return send()
}

func (b *Barrier) begin(from, to segue.Address) (d delivery, copied bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.inFlight == nil {
		b.inFlight = map[delivery]int{}
	}

	d = delivery{from, to, b.active()}
	b.inFlight[d]++
	b.delivered = true

	return d, d.under == nil || d.under.bypassed || (d.under.copied[from] && d.under.copied[to])
}

func (b *Barrier) end(d delivery) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.inFlight[d]--
	if b.inFlight[d] == 0 {
		delete(b.inFlight, d)
	}
}

func (b *Barrier) awaitCopies(ctx context.Context, d delivery) error {
	h, patience := d.under, HoldLease

	b.mu.Lock()
	if h.weak {
		patience = weakPatience
	}
	b.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	q := &CopyRequest{Backup: h.backup, Processes: []string{d.from.String(), d.to.String()}}
	_, err := ask(ctx, b.Peers, h.coordinator, &Request{Copy: q})

	b.mu.Lock()
	defer b.mu.Unlock()

	switch {
	case err != nil && h.weak && h == b.current:
		h.bypassed = true

		return nil
	case err != nil:
		return err
	}

	if len(h.copied) >= maxCopied {
		clear(h.copied)
	}

	h.copied[d.from], h.copied[d.to] = true, true

	return nil
}

func (b *Barrier) hold(coordinator segue.NodeID, q *HoldRequest) (a HoldResponse, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if h := b.active(); h != nil && h.weak && h.backup != q.Backup && !q.Weak && !q.End {
		b.current, b.displaced = nil, h.backup
	}

	switch h := b.active(); {
	case q.Backup == b.displaced && q.Backup != "":
		return a, errDisplaced
	case h != nil && h.backup != q.Backup:
		return a, running(h.backup)
	case q.End:
		b.current = nil

		return a, nil
	case h == nil:
		b.current = &hold{backup: q.Backup, coordinator: coordinator, copied: map[segue.Address]bool{}}
		a.Bypassed = b.delivered
	}

	b.current.until, b.current.weak = time.Now().Add(HoldLease), q.Weak
	a.Bypassed = a.Bypassed || b.current.bypassed

	for d := range b.inFlight {
		switch {
		case d.under == b.current:
		case len(a.Unsettled) >= 2*maxUnsettled:
			a.More = true
		default:
			a.Unsettled = append(a.Unsettled, d.from.String(), d.to.String())
		}
	}

	return a, nil
}

// running returns the error for a backup that must give way to the one with this ID. Only a [Job] is worth waiting for.
func running(id string) error {
	if isJob(id) {
		return fmt.Errorf("%s: %w", wiretext.BackupRunning, segue.ErrBusy)
	}

	return fmt.Errorf("%s; try again when it has ended: %w", wiretext.BackupRunning, segue.ErrRefused)
}

func isRunning(err error) bool { return err != nil && wiretext.IsBackupRunning(err.Error()) }
