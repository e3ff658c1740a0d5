package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

const (
	// Patience is how long one process, shard or node may be unavailable before a backup or restore fails.
	Patience = time.Minute
	// Parallel is the number of processes that are copied at a time, or restored at a time between neighbors.
	parallel = 32
)

// A Service coordinates backups and restores, and takes part in those of other nodes.
type Service struct {
	Cluster   *cluster.Cluster
	Names     kind.Names
	Images    *image.Codec
	Operator  *operator.Service
	Lifecycle *lifecycle.State
	Peers     *peer.Client
	Router    *router.Router
	Barrier   Barrier
	Log       *slog.Logger
	// Passivates reports whether the processes of a kind can leave memory.
	Passivates func(kindName string) bool
	// Expected estimates the number of processes in the cluster.
	Expected func(ctx context.Context) uint64
	// Flush returns when this node has stored all acknowledged turns. It is nil without durability.
	Flush func(ctx context.Context) error
	// Memory reports how many bytes of state this node can hold.
	Memory interface{ Capacity() uint64 }
	// Safeguard backs up the processes that the restore of a backup is about to replace. After an error, that must not begin.
	Safeguard func(ctx context.Context, from string, scope *backupfile.Scope) (Undo, error)
	// Restored is called when such a restore has succeeded.
	Restored func(ctx context.Context, from string)
	// Staged tracks the staged processes that this node's host reports.
	Staged StagedSet

	current   atomic.Pointer[run] // the backup that this node coordinates
	restoring atomic.Bool
	checked   atomic.Pointer[check] // of the latest dry run
}

// A Request is the wire format of a call of [OpBackup]. Exactly one field is set.
type Request struct {
	Hold  *HoldRequest  `msgpack:"h,omitempty"`
	Copy  *CopyRequest  `msgpack:"c,omitempty"`
	List  *ListRequest  `msgpack:"l,omitempty"`
	Check *CheckRequest `msgpack:"k,omitempty"`
	Flush bool          `msgpack:"f,omitempty"` // make all acknowledged turns durable
	// Recovers, Rewinds and Schedules are probes, which get an empty answer.
	//
	// Kept for 0.7.0: that release sends them before some backups and restores, and takes a refusal for an old node.
	Recovers  bool `msgpack:"r,omitempty"`
	Rewinds   bool `msgpack:"w,omitempty"`
	Schedules bool `msgpack:"t,omitempty"`
	// Save asks the owner of these processes for copies.
	Save []string `msgpack:"s,omitempty"`
	// Feed is sent only to the coordinator of a [Job].
	Feed *FeedRequest `msgpack:"e,omitempty"`
}

// A Response answers a [Request]. It is part of the wire format.
type Response struct {
	Hold       HoldResponse `msgpack:"h"`
	List       ListResponse `msgpack:"l"`
	Unreadable string       `msgpack:"u"` // why the checked process cannot be served
	// Capacity is the node's memory for processes in bytes, or 0 if the checked process can be passivated.
	Capacity uint64 `msgpack:"c,omitempty"`
	// UnreadableMessage is why a message of the checked process cannot be read.
	UnreadableMessage string `msgpack:"m,omitempty"`
	// Ended is why the checked process would be restored without its state.
	Ended string `msgpack:"ended,omitempty"`
	// Saved has the copies of the first processes of Save.
	Saved []operator.BackupReply `msgpack:"s,omitempty"`
}

// OpBackup is answered by [Service.Serve].
const OpBackup = peer.Op[Request, Response](peer.MethodBackup)

// Serve answers a request from the coordinator of a backup or restore, or from another node's [Barrier].
func (s *Service) Serve(ctx context.Context, from segue.NodeID, q *Request) (a *Response, err error) {
	a = &Response{}

	switch {
	case q.Hold != nil:
		a.Hold, err = s.Barrier.hold(from, q.Hold)
	case q.Copy != nil:
		err = s.serveCopy(ctx, q.Copy)
	case q.List != nil:
		a.List, err = s.serveList(q.List)
	case q.Check != nil:
		err = s.serveCheck(ctx, q.Check, a)
	case len(q.Save) > 0:
		a.Saved = s.serveSave(ctx, q.Save)
	case q.Feed != nil:
		err = s.serveFeed(q.Feed)
	case q.Recovers, q.Rewinds, q.Schedules:
	case q.Flush:
		if s.Flush != nil {
			err = s.Flush(ctx)
		}
	default:
		err = fmt.Errorf("empty backup request: %w", segue.ErrBadRequest)
	}

	return a, err
}

func ask(ctx context.Context, peers *peer.Client, node segue.NodeID, q *Request) (*Response, error) {
	ctx, cancel := context.WithTimeout(ctx, peer.Timeout)
	defer cancel()

	return OpBackup.Ask(ctx, peers, node, q)
}

// askOwner sends a request to the owner of a shard. Each retry looks the owner up again.
func (s *Service) askOwner(ctx context.Context, shard segue.ShardID, request func() *Request) (a *Response, err error) {
	err = retry(ctx, func(ctx context.Context) error {
		var owner segue.NodeID
		s.Cluster.Table(func(t *ownership.Table) { owner = t.Shards[shard].Owner })
		if owner.IsZero() {
			return fmt.Errorf("shard %d has no owner: %w", shard, segue.ErrRetry)
		}

		a, err = ask(ctx, s.Peers, owner, request())

		return err
	})

	return a, err
}

// query sends a [operator.BackupQuery] to a process, once.
func (s *Service) query(ctx context.Context, addr segue.Address, query *operator.BackupQuery) (*operator.BackupReply, error) {
	b, err := wire.Marshal(query)
	if err != nil {
		return nil, fmt.Errorf("encode a query for %s: %w", addr, err)
	}

	q := s.Router.Acquire()
	defer s.Router.Release(q)

	q.Addr = addr
	q.ReadOnly = true
	q.Body = handoff.Body{Name: handoff.MessageBackup, Codec: handoff.CodecMsgpack, Bytes: b}

	switch err := s.Router.Call(ctx, q); {
	case errors.Is(err, segue.ErrNotFound):
		return &operator.BackupReply{}, nil
	case err != nil:
		return nil, err
	}

	return operator.DecodeReply[operator.BackupReply](q.Outcome.Reply.Body)
}

// queryWithin is [Service.query] with a timeout.
func (s *Service) queryWithin(
	ctx context.Context, timeout time.Duration, addr segue.Address, query *operator.BackupQuery,
) (*operator.BackupReply, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	return s.query(ctx, addr, query)
}

// fetch returns a saved record. It does not copy one of this node, whose memory was admitted only for the encoding.
func (s *Service) fetch(ctx context.Context, saved operator.Saved) ([]byte, error) {
	if record, own := s.Operator.Offers.Take(s.Cluster.ID(), saved.Offer); own {
		return record, nil
	}

	return peer.Fetch(ctx, s.Peers, saved.Record, saved.Offer)
}

// flush returns when every node that has a store has stored all acknowledged turns.
func (s *Service) flush(ctx context.Context) error {
	return retry(ctx, func(ctx context.Context) error {
		_, err := peer.All(ctx, s.Peers.Hosts(), func(ctx context.Context, _ int, node segue.NodeID) (*Response, error) {
			return ask(ctx, s.Peers, node, &Request{Flush: true})
		})

		return err
	})
}

// acquire repeats try for up to [HoldLease], and reports whether it succeeded. It waits because a previous backup
// or restore whose client has just disconnected takes a moment to end.
func acquire(ctx context.Context, try func() bool) bool {
	for began := time.Now(); !try(); {
		if time.Since(began) > HoldLease || !clock.Pause(ctx, router.MaxBackoff) {
			return false
		}
	}

	return true
}

// detach returns a context that outlasts ctx, and ends when the node has stopped.
func (s *Service) detach(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))

	go func() {
		select {
		case <-s.Lifecycle.Stopped:
			cancel()
		case <-ctx.Done():
		}
	}()

	return ctx, cancel
}

// retry repeats f for as long as it fails temporarily, up to [Patience].
func retry(ctx context.Context, f func(context.Context) error) error {
	return retryFor(ctx, Patience, f)
}

func retryFor(ctx context.Context, patience time.Duration, f func(context.Context) error) error {
	began := time.Now()
	backoff := router.Backoff()

	for {
		err := f(ctx)
		if err == nil || !temporary(err) || time.Since(began) >= patience {
			return err
		}

		if !backoff.Wait(ctx) {
			return context.Cause(ctx)
		}
	}
}

func temporary(err error) bool {
	return router.Retryable(err) || errors.Is(err, segue.ErrDeadline) || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, segue.ErrMailboxFull) || errors.Is(err, segue.ErrBusy) || errors.Is(err, segue.ErrMemoryLimit) ||
		errors.Is(err, segue.ErrStorage)
}

// window returns a window for the steps of a restore. The caller must stop it.
func (s *Service) window(ctx context.Context) *bulk.Window {
	return s.Peers.Window(ctx, parallel, s.Peers.Hosts()...)
}

// startRecord starts f for a saved process, and waits until there is room to read another one of that size.
func startRecord(w *bulk.Window, p backupfile.Process, f func(context.Context, backupfile.Process) error) error {
	if err := w.Go(len(p.Record), func(ctx context.Context) error { return f(ctx, p) }); err != nil {
		return err
	}

	return w.Ready(len(p.Record))
}
