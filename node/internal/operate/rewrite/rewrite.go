package rewrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const (
	sliceTime    = time.Second // how long an owner works before it reports its progress
	retryTimeout = time.Minute // how long a shard is retried without progress
	maxLanes     = 16          // shards that share the rate over a distance
)

// The bodies of [OpRewrite]. They are part of the wire format.
type (
	// A SliceRequest asks an owner to continue the rewrite of a shard.
	SliceRequest struct {
		Shard segue.ShardID `msgpack:"s"`
		Kind  string        `msgpack:"k"` // "" for all
		After string        `msgpack:"a"` // address; "" to begin
		Rate  int           `msgpack:"r"`
	}
	// A SliceResponse says where to continue, or has no After at the end of the shard.
	SliceResponse struct {
		After string `msgpack:"a"`
		Tally Tally  `msgpack:"t"`
	}
)

// Rewrite has the owners store outdated processes again in the current schema version.
// An interrupted run needs no saved position, because the versions in the store show what remains.
func (s *Service) Rewrite(ctx context.Context, r admin.RewriteRequest, progress func(admin.Rewrite)) (sum admin.Rewrite, _ error) {
	if k := s.Names[r.Kind]; k != nil {
		r.Kind = k.Name
	}

	if err := s.check(ctx, r.Kind); err != nil {
		return sum, err
	}

	sum.Shards = int(s.Cluster.Shards())
	progress(sum)

	var mu sync.Mutex // guards sum

	count := func(a *SliceResponse) {
		mu.Lock()
		defer mu.Unlock()

		sum.Rewritten += a.Tally.Rewritten
		sum.Unreadable += a.Tally.Unreadable
		sum.Example = cmp.Or(sum.Example, a.Tally.Example)

		if a.After == "" {
			sum.ShardsDone++
		}

		if sum.ShardsDone < sum.Shards {
			progress(sum)
		}
	}

	rate := cmp.Or(r.Rate, admin.DefaultRewriteRate)
	lanes := min(s.Peers.Lanes(ctx, maxLanes), batchSize(rate), sum.Shards)

	shards, ctx := errgroup.WithContext(ctx)
	shards.SetLimit(lanes)

	for shard := range segue.ShardID(s.Cluster.Shards()) {
		shards.Go(func() error {
			return s.rewriteShard(ctx, &SliceRequest{Shard: shard, Kind: r.Kind, Rate: rate / lanes}, count)
		})
	}

	err := shards.Wait()

	return sum, err
}

// rewriteShard passes each slice of a shard to count.
func (s *Service) rewriteShard(ctx context.Context, q *SliceRequest, count func(*SliceResponse)) error {
	for ctx.Err() == nil {
		a, err := s.askOwner(ctx, q)
		if err != nil {
			return fmt.Errorf("shard %d: %w", q.Shard, err)
		}

		count(a)

		q.After = a.After
		if a.After == "" {
			return nil
		}
	}

	return context.Cause(ctx)
}

// check refuses a rewrite while a node of another version may own or mirror the processes.
func (s *Service) check(ctx context.Context, only string) error {
	if err := errors.Join(s.Lifecycle.WaitFor(ctx, askTimeout), s.refuseInRollout()); err != nil {
		return err
	}

	hosts, err := s.hostSchemas(ctx)
	if err != nil {
		return err
	}

	kinds := kindsOf(hosts)
	if only != "" && kinds[only] == nil {
		return fmt.Errorf(`no running release defines kind %q; "segue versions" lists the kinds: %w`, only, segue.ErrNotFound)
	}

	for name, k := range kinds {
		if k.Needed != k.Head && (only == "" || only == name) {
			return fmt.Errorf("nodes run versions %d and %d of kind %s; stop those of the release that is not in service first: %w",
				k.Needed, k.Head, name, segue.ErrRefused)
		}
	}

	return nil
}

// askOwner repeats a request while the shard moves or its owner recovers.
func (s *Service) askOwner(ctx context.Context, q *SliceRequest) (*SliceResponse, error) {
	backoff := clock.Backoff{Min: 50 * time.Millisecond, Max: 2 * time.Second}

	for began := time.Now(); ; {
		var owner segue.NodeID

		s.Cluster.Table(func(t *ownership.Table) { owner = t.Shards[q.Shard].Owner })

		asking, cancel := context.WithTimeout(ctx, peer.Timeout)
		a, err := OpRewrite.Ask(asking, s.Peers, cmp.Or(owner, s.Cluster.ID()), q)

		cancel()

		if err == nil || peer.Permanent(err) || time.Since(began) > retryTimeout || !backoff.Wait(ctx) {
			return a, err
		}
	}
}

// OpRewrite is answered by [Service.ServeSlice].
const OpRewrite = peer.Op[SliceRequest, SliceResponse](peer.MethodRewrite)

// ServeSlice rewrites outdated processes of a shard for about sliceTime.
func (s *Service) ServeSlice(ctx context.Context, q *SliceRequest) (*SliceResponse, error) {
	after, err := segue.ParseAddress(q.After)
	if uint32(q.Shard) >= s.Cluster.Shards() || q.Rate <= 0 || (err != nil && q.After != "") {
		return nil, fmt.Errorf("invalid shard, rate or cursor: %w", segue.ErrBadRequest)
	}

	moved := fmt.Errorf("it is moving, loading or without an owner: %w", segue.ErrRetry)

	began, owned := s.ownerPeriodOf(q.Shard)
	if !owned {
		return nil, moved
	}

	defer s.census.forget(q.Shard)

	a, err := s.slice(ctx, q, after)
	// If the shard has moved meanwhile, this node's stored copy may have been deleted during the scan.
	if now, _ := s.ownerPeriodOf(q.Shard); now.epoch != began.epoch {
		return nil, moved
	}

	return a, err
}

func (s *Service) slice(ctx context.Context, q *SliceRequest, after segue.Address) (*SliceResponse, error) {
	var (
		a      SliceResponse
		batch  []segue.Address
		failed error
	)

	until := time.Now().Add(sliceTime)
	o := order{Discard: q.Kind != "", Sweep: q.Kind != "" && !s.Durable[q.Kind]}

	err := s.scan(ctx, q, after, func(addr segue.Address, due bool) bool {
		if due {
			batch = append(batch, addr)
		}

		if len(batch) == batchSize(q.Rate) {
			failed = s.write(ctx, batch, o, q.Rate, &a.Tally)
			batch = batch[:0]
		}

		if !time.Now().Before(until) {
			a.After = addr.String()
		}

		return failed == nil && a.After == ""
	})
	if err := errors.Join(err, failed); err != nil {
		return nil, err
	}

	return &a, s.write(ctx, batch, o, q.Rate, &a.Tally)
}

// scan visits the processes of a shard after a cursor, and tells visit which of them need a turn. If the request names a
// kind that is not stored, scan visits its processes in memory, because they may have shelves.
func (s *Service) scan(ctx context.Context, q *SliceRequest, after segue.Address, visit func(addr segue.Address, due bool) bool) error {
	if s.Store != nil && (q.Kind == "" || s.Durable[q.Kind]) {
		return s.Store.ScanVersions(ctx, q.Shard, after, func(addr segue.Address, version schema.Version) bool {
			k := s.Kinds[addr.Kind]

			return visit(addr, k != nil && version != k.State.Head() && (q.Kind == "" || q.Kind == addr.Kind))
		})
	}

	list := s.processesOf(q.Shard, q.Kind)
	slices.SortFunc(list, func(a, b segue.Address) int { return strings.Compare(a.Key, b.Key) })

	for _, addr := range list {
		if (q.After == "" || addr.Key > after.Key) && !visit(addr, true) {
			break
		}
	}

	return nil
}
