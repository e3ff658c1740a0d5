package image

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// A cache holds what the next write of each recently written process can reuse, within a budget. No value is evicted before it
// expires, so that a scan of many processes does not displace the busy ones.
type cache[T base | encoding] struct {
	bytes atomic.Int64

	mu    sync.Mutex // guards the fields below
	all   map[segue.Address]*cached[T]
	swept int64
}

type cached[T base | encoding] struct {
	value T
	at    int64 // when it was made
	bytes int64 // memory used by value
}

func (c *cached[T]) expired(now int64) bool { return now-c.at > int64(handoff.PatchWindow) }

// take removes the value of a process. It returns nil if there is none.
func (s *cache[T]) take(addr segue.Address) *cached[T] {
	if s.bytes.Load() == 0 {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	return s.remove(addr)
}

func (s *cache[T]) remove(addr segue.Address) *cached[T] {
	c := s.all[addr]
	if c != nil {
		delete(s.all, addr)
		s.bytes.Add(-c.bytes)
	}

	return c
}

// reserve counts the memory of a value that is to be put, and reports false if it exceeds the budget.
func (s *cache[T]) reserve(c *cached[T], budget int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if c.at-s.swept > int64(time.Second) {
		s.expire(c.at)
	}

	fits := s.bytes.Load()+c.bytes <= budget
	if fits {
		s.bytes.Add(c.bytes)
	}

	return fits
}

func (s *cache[T]) put(addr segue.Address, c *cached[T]) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.all == nil {
		s.all = map[segue.Address]*cached[T]{}
	}

	s.remove(addr) // a turn whose process was dropped meanwhile may have left a value
	s.all[addr] = c
}

func (s *cache[T]) sweep(now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.expire(now)
}

func (s *cache[T]) expire(now int64) {
	s.swept = now

	for addr, c := range s.all {
		if c.expired(now) {
			s.remove(addr)
		}
	}
}
