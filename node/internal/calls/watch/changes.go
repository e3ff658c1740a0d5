package watch

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
)

// Changes tracks the processes whose next change is awaited, by local watchers or by other nodes. While there are
// none, a change costs one atomic load.
type Changes struct {
	notify func(node segue.NodeID, c notice) // sends a notice to another node; must not block
	Count  atomic.Int64                      // number of processes whose change is awaited
	shards []shardChanges
}

type shardChanges struct {
	moves atomic.Uint64 // calls of [Changes.Moved] that concerned the shard

	mu sync.Mutex // guards the field below
	of map[segue.Address]*change
}

// A change is the awaited next change of one process.
type change struct {
	over    chan struct{} // closed when the process changes or may have another owner
	version uint64        // the process's version after the change
	known   bool          // version is set; false after a move

	waiting int                        // number of local waiters
	nodes   map[segue.NodeID]time.Time // subscribed nodes, and when each subscription expires
}

// A notice tells another node that a process has changed. It is part of the wire format.
type notice struct {
	Kind    string `msgpack:"k"`
	Key     string `msgpack:"y"`
	Version uint64 `msgpack:"v"`
}

func newChanges(shards uint32, notifyPeer func(segue.NodeID, notice)) *Changes {
	return &Changes{notify: notifyPeer, shards: make([]shardChanges, shards)}
}

func (w *Changes) shard(addr segue.Address) *shardChanges {
	return &w.shards[segue.ShardOf(addr, uint32(len(w.shards)))]
}

// next returns the next change of a process. The caller holds s.mu.
func (w *Changes) next(s *shardChanges, addr segue.Address) *change {
	c := s.of[addr]
	if c == nil {
		c = &change{over: make(chan struct{})}

		if s.of == nil {
			s.of = map[segue.Address]*change{}
		}

		s.of[addr] = c
		w.Count.Add(1)
	}

	return c
}

// await registers a local waiter for the next change of a process. The caller passes the result to leave.
func (w *Changes) await(addr segue.Address) *change {
	s := w.shard(addr)

	s.mu.Lock()
	defer s.mu.Unlock()

	c := w.next(s, addr)
	c.waiting++

	return c
}

func (w *Changes) leave(addr segue.Address, c *change) {
	s := w.shard(addr)

	s.mu.Lock()
	defer s.mu.Unlock()

	c.waiting--
	w.forget(s, addr, c)
}

// forget drops a change that has no waiters or subscribers. The caller holds s.mu.
func (w *Changes) forget(s *shardChanges, addr segue.Address, c *change) {
	if c.waiting == 0 && len(c.nodes) == 0 && s.of[addr] == c {
		delete(s.of, addr)
		w.Count.Add(-1)
	}
}

// subscribe registers a node for the next change of a process, until the given time.
func (w *Changes) subscribe(addr segue.Address, node segue.NodeID, until time.Time) {
	s := w.shard(addr)

	s.mu.Lock()
	defer s.mu.Unlock()

	c := w.next(s, addr)
	if c.nodes == nil {
		c.nodes = map[segue.NodeID]time.Time{}
	}

	c.nodes[node] = until
}

// Changed wakes the local waiters of a process and notifies the subscribed nodes.
func (w *Changes) Changed(addr segue.Address, version uint64) {
	if w.Count.Load() == 0 {
		return // the common case
	}

	s := w.shard(addr)

	s.mu.Lock()
	defer s.mu.Unlock()

	c := s.of[addr]
	if c == nil {
		return
	}

	c.version, c.known = version, true
	w.end(s, addr, c)

	for node := range c.nodes {
		w.notify(node, notice{Kind: addr.Kind, Key: addr.Key, Version: version})
	}
}

// Moved wakes the local waiters of a shard that may have another owner. Subscriptions of other nodes stay: those
// nodes see the move themselves and, if this node is the new owner, may already have subscribed here. The shard ID
// of a quarantined process does not identify its home shard, so it wakes the waiters of all shards.
func (w *Changes) Moved(shard segue.ShardID) {
	list := w.shards
	if int(shard) < len(list) {
		list = list[shard : shard+1]
	}

	for i := range list {
		s := &list[i]
		s.moves.Add(1)
		if w.Count.Load() == 0 {
			continue
		}

		s.mu.Lock()

		for addr, c := range s.of {
			if len(c.nodes) == 0 {
				w.end(s, addr, c)
			} else {
				close(c.over)

				s.of[addr] = &change{over: make(chan struct{}), nodes: c.nodes}
			}
		}

		s.mu.Unlock()
	}
}

// end ends the wait for a change. The caller holds s.mu.
func (w *Changes) end(s *shardChanges, addr segue.Address, c *change) {
	close(c.over)
	delete(s.of, addr)
	w.Count.Add(-1)
}

// Sweep removes the expired subscriptions of other nodes.
func (w *Changes) Sweep(now time.Time) {
	for i := range w.shards {
		s := &w.shards[i]

		s.mu.Lock()

		for addr, c := range s.of {
			for node, until := range c.nodes {
				if now.After(until) {
					delete(c.nodes, node)
				}
			}

			w.forget(s, addr, c)
		}

		s.mu.Unlock()
	}
}
