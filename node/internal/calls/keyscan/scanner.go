package keyscan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// Scanner lists keys, and answers the scans of peers.
type Scanner struct {
	Cluster     *cluster.Cluster
	Lifecycle   *lifecycle.State
	Peers       *peer.Client
	CallTimeout time.Duration
	Flush       func(context.Context) error // syncs the store; nil without durability
}

// keysBytes limits the total size of the keys in one response. The last key may exceed it.
const keysBytes = 64 << 10

// A scan has up to pagesAtOnce requests in flight. An owner whose keys do not fit into its first response gets
// pagesPerOwner of them, for different shards.
const (
	pagesAtOnce   = 32
	pagesPerOwner = 4
)

// The bodies of [OpKeys]. They are part of the wire format.
type (
	// Request asks an owner for the next keys of some shards.
	Request struct {
		Kind   string      `msgpack:"k"`
		Prefix string      `msgpack:"p"`
		Shards []shardKeys `msgpack:"s"`
	}
	// A shardKeys is the cursor of a scan in one shard.
	shardKeys struct {
		Shard segue.ShardID `msgpack:"s"`
		After string        `msgpack:"a"` // the last key returned; "" at the start
	}
	// Response has one page of keys and the cursors of unfinished shards.
	Response struct {
		Keys []string `msgpack:"k"`
		// Rest has the cursors of the requested shards that are unfinished, because the response is full or the
		// node does not serve them.
		Rest []shardKeys `msgpack:"r"`
	}
)

// Keys yields the keys of a kind that begin with prefix.
func (sc *Scanner) Keys(ctx context.Context, kind, prefix string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		if err := sc.eachKey(ctx, kind, prefix, "", func(key string) bool { return yield(key, nil) }); err != nil {
			yield("", err)
		}
	}
}

func (sc *Scanner) eachKey(ctx context.Context, kind, prefix, after string, yield func(string) bool) error {
	if err := sc.Lifecycle.Wait(ctx); err != nil {
		return err
	}

	rest := make([]shardKeys, sc.Cluster.Shards())
	for i := range rest {
		rest[i] = shardKeys{Shard: segue.ShardID(i), After: after}
	}

	progressed, backoff := time.Now(), router.Backoff()

	for pages := 1; len(rest) > 0; pages = pagesPerOwner {
		left, err := sc.someKeys(ctx, Request{Kind: kind, Prefix: prefix, Shards: rest}, pages, yield)

		switch {
		case errors.Is(err, errScanStopped):
			return nil
		case peer.Permanent(err):
			return fmt.Errorf("failed to list the processes with the prefix %.40q: %w", prefix, err)
		case sc.Lifecycle.Err() != nil && len(left) > 0:
			return lifecycle.ErrStopped
		case !slices.Equal(left, rest):
			rest, progressed = left, time.Now()
			backoff.Reset()

			continue
		case time.Since(progressed) > sc.CallTimeout:
			return errors.Join(fmt.Errorf("failed to list the processes of %d shards: %w", len(rest), segue.ErrDeadline), err)
		}

		if !backoff.Wait(ctx) {
			return context.Cause(ctx)
		}
	}

	return nil
}

// errScanStopped means that the consumer has stopped the iteration.
var errScanStopped = errors.New("enough")

// someKeys asks each owner for some pages, and returns the cursors of the unfinished shards in order. If an owner fails, it
// returns the error along with that owner's unchanged cursors.
func (sc *Scanner) someKeys(ctx context.Context, q Request, pages int, yield func(string) bool) (left []shardKeys, err error) {
	var (
		owners []segue.NodeID
		parts  [][]shardKeys
	)

	for owner, shards := range sc.byOwner(q.Shards) {
		for part := range slices.Chunk(shards, (len(shards)+pages-1)/pages) {
			owners, parts = append(owners, owner), append(parts, part)
		}
	}

	ask := func(ctx context.Context, i int) (*Response, error) {
		a, err := sc.askForKeys(ctx, owners[i], &Request{Kind: q.Kind, Prefix: q.Prefix, Shards: parts[i]})
		if err != nil {
			a = &Response{Rest: parts[i]}
		}

		return a, err
	}

	for a, failed := range bulk.Ahead(ctx, len(parts), pagesAtOnce, ask) {
		err = errors.Join(err, failed)

		for _, key := range a.Keys {
			if !yield(key) {
				return nil, errScanStopped
			}
		}

		left = append(left, a.Rest...)
	}

	slices.SortFunc(left, func(a, b shardKeys) int { return cmp.Compare(a.Shard, b.Shard) })

	return left, err
}

func (sc *Scanner) askForKeys(ctx context.Context, owner segue.NodeID, q *Request) (*Response, error) {
	ctx, cancel := context.WithTimeout(ctx, peer.Timeout)
	defer cancel()

	return OpKeys.Ask(ctx, sc.Peers, owner, q)
}

// byOwner groups cursors by the owners of their shards. A shard without an owner goes to this node, which reports
// it as unfinished.
func (sc *Scanner) byOwner(list []shardKeys) map[segue.NodeID][]shardKeys {
	groups := map[segue.NodeID][]shardKeys{}

	sc.Cluster.Table(func(t *ownership.Table) {
		for _, s := range list {
			owner := t.Shards[s.Shard].Owner
			if owner.IsZero() {
				owner = sc.Cluster.ID()
			}

			groups[owner] = append(groups[owner], s)
		}
	})

	return groups
}

// OpKeys is answered by [Scanner.Serve].
const OpKeys = peer.Op[Request, Response](peer.MethodKeys)

// Serve answers with keys of the shards that this node owns.
func (sc *Scanner) Serve(ctx context.Context, q *Request) (*Response, error) {
	a, size := &Response{}, 0

	for i, s := range q.Shards {
		if size > keysBytes || ctx.Err() != nil {
			a.Rest = append(a.Rest, q.Shards[i:]...)

			break
		}

		keys, serves := sc.keysOf(s, q.Kind, q.Prefix)
		if !serves {
			a.Rest = append(a.Rest, s)

			continue
		}

		for len(keys) > 0 && size <= keysBytes {
			s.After, size = keys[0], size+len(keys[0])
			a.Keys, keys = append(a.Keys, keys[0]), keys[1:]
		}

		if len(keys) > 0 {
			a.Rest = append(a.Rest, s)
		}
	}

	if sc.Flush != nil { // a listing must not reflect a creation or deletion that is not stored yet
		if err := sc.Flush(ctx); err != nil {
			return nil, err
		}
	}

	return a, nil
}

// keysOf returns the keys of a shard after its cursor, in order. It reports false if this node does not serve the
// shard, which includes the time in which a handoff commits.
func (sc *Scanner) keysOf(s shardKeys, kind, prefix string) (keys []string, serves bool) {
	if uint32(s.Shard) >= sc.Cluster.Shards() {
		return nil, false
	}

	add := func(a segue.Address) {
		if a.Kind == kind && a.Key > s.After && strings.HasPrefix(a.Key, prefix) {
			keys = append(keys, a.Key)
		}
	}

	sc.Lifecycle.Driver().Inspect(s.Shard, func(r *handoff.Replica) {
		role := r.Role()
		serves = (role == handoff.Owner || role == handoff.Opening || role == handoff.Flipping) &&
			sc.Lifecycle.Moment().Lease && !r.Loading()
		if serves {
			r.Each(func(a segue.Address, _ handoff.Mode, _ uint64) { add(a) })
			r.EachApart(add)
		}
	})

	slices.Sort(keys)

	return keys, serves
}
