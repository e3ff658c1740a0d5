package backup

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
)

// pageBytes is the size of the addresses in one [ListResponse].
const pageBytes = 256 << 10

// listsAtOnce limits the shards whose first page is requested or held at a time.
const listsAtOnce = 32

// A ListRequest asks an owner for the next addresses of a shard. It is part of the wire format.
type ListRequest struct {
	Shard segue.ShardID `msgpack:"s"`
	After string        `msgpack:"a"`
	Ended bool          `msgpack:"e"` // include ended processes, which keep only request IDs to recognize retries
	// Lossy accepts a list that lacks lost processes.
	Lossy bool `msgpack:"l,omitempty"`
}

// A ListResponse is the wire format of one page of sorted addresses.
type ListResponse struct {
	Addresses []string `msgpack:"a"`
	More      bool     `msgpack:"m"`
}

func (s *Service) serveList(q *ListRequest) (ListResponse, error) {
	var all []string

	err := s.Lifecycle.Driver().Inventory(q.Shard, func(addr segue.Address, live bool) {
		if name := addr.String(); name > q.After && (live || q.Ended) {
			all = append(all, name)
		}
	})

	if q.Lossy && errors.Is(err, segue.ErrProcessLost) {
		err = nil
	}

	slices.Sort(all)
	all = slices.Compact(all)

	n := 0
	for size := 0; n < len(all) && size < pageBytes; n++ {
		size += len(all[n]) + 3
	}

	return ListResponse{Addresses: all[:n], More: n < len(all)}, err
}

// lists yields the processes of each shard, in the order of the shards. It may miss processes that are created or end
// meanwhile, but no others. With lost, it includes ended processes, and accepts the lists of shards with those losses.
func (s *Service) lists(ctx context.Context, lost *losses) iter.Seq2[[]segue.Address, error] {
	request := func(shard segue.ShardID) ListRequest {
		return ListRequest{Shard: shard, Ended: lost != nil, Lossy: lost != nil && lost.include(shard)}
	}
	firstPage := func(ctx context.Context, i int) (*ListResponse, error) { return s.page(ctx, request(segue.ShardID(i))) }

	return func(yield func([]segue.Address, error) bool) {
		var shard segue.ShardID

		for page, err := range bulk.Ahead(ctx, int(s.Cluster.Shards()), s.Peers.Lanes(ctx, listsAtOnce), firstPage) {
			var list []segue.Address
			if err == nil {
				list, err = s.list(ctx, request(shard), page)
			}

			if !yield(list, err) {
				return
			}

			shard++
		}
	}
}

func (s *Service) page(ctx context.Context, q ListRequest) (*ListResponse, error) {
	a, err := s.askOwner(ctx, q.Shard, func() *Request { return &Request{List: &q} })
	if err != nil {
		return nil, fmt.Errorf("list shard %d: %w", q.Shard, err)
	}

	return &a.List, nil
}

// list returns the processes in the first page of a shard and in those that follow it.
func (s *Service) list(ctx context.Context, q ListRequest, page *ListResponse) (list []segue.Address, err error) {
	for ; err == nil; page, err = s.page(ctx, q) {
		for _, name := range page.Addresses {
			addr, err := segue.ParseAddress(name)
			if err != nil {
				return nil, err
			}

			list, q.After = append(list, addr), name
		}

		if !page.More {
			return list, nil
		}
	}

	return nil, err
}
