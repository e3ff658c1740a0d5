package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
)

// pageBytes is the size of the addresses in one [ListResponse].
const pageBytes = 256 << 10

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

// list calls f for each process of a shard. It may miss processes that are created or end meanwhile, but no
// others.
func (s *Service) list(ctx context.Context, q ListRequest, f func(segue.Address) error) error {
	for more := true; more; {
		a, err := s.askOwner(ctx, q.Shard, func() *Request { return &Request{List: &q} })
		if err != nil {
			return fmt.Errorf("list shard %d: %w", q.Shard, err)
		}

		for _, name := range a.List.Addresses {
			addr, err := segue.ParseAddress(name)
			if err == nil {
				err = f(addr)
			}

			if err != nil {
				return err
			}

			q.After = name
		}

		more = a.List.More
	}

	return nil
}
