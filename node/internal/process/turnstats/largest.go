package turnstats

import (
	"cmp"
	"context"
	"sync"

	"github.com/segue-cluster/segue"
)

// Sizes reports the estimated size of each state until ctx ends. It may call found concurrently.
type Sizes func(ctx context.Context, found func(addr segue.Address, bytes int))

// Size is the estimated size of a process's encoded state. It is part of the wire format.
type Size struct {
	Process string `msgpack:"p"`
	Bytes   uint64 `msgpack:"b"`
}

// A sizeRanking collects the largest processes.
type sizeRanking struct {
	mu    sync.Mutex // guards the fields below
	board leaderboard[Size]
	sized uint64
}

// add counts a process, unless it has no state.
func (s *sizeRanking) add(addr segue.Address, bytes int) {
	if bytes == 0 {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.sized++

	if list := s.board.list; len(list) < s.board.limit || uint64(bytes) > list[len(list)-1].Bytes {
		s.board.offer(Size{Process: addr.String(), Bytes: uint64(bytes)})
	}
}

// largest returns the largest processes that sizes finds, and how many it measured.
func largest(ctx context.Context, sizes Sizes, limit int) (list []Size, sized uint64) {
	found := sizeRanking{board: leaderboard[Size]{limit: limit, order: func(a, b Size) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Process, b.Process))
	}}}

	sizes(ctx, found.add)

	return found.board.list, found.sized
}
