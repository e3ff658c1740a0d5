package watch

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
)

// Changes has the processes of which somebody wants to know when they change: watchers at
// this node, and other nodes for theirs. As long as there are none, a change costs a look at one
// counter.
type Changes struct {
	notify func(node segue.NodeID, c notice) // brings it to another node; must not block
	Count  atomic.Int64                      // of the changes that are waited for
	shards []shardChanges
}

type shardChanges struct {
	moves atomic.Uint64 // calls of [Changes.Moved] that concerned the shard

	mu sync.Mutex // guards the field below
	of map[segue.Address]*change
}

// change is the next one of a process.
type change struct {
	over    chan struct{} // closed by it, or when the process may have another owner
	version uint64        // of the process after it
	known   bool          // version is: it was a change

	waiting int                        // at this node
	nodes   map[segue.NodeID]time.Time // that want to be told, until then
}

// notice is what a node tells another one of a change. It is wire.
type notice struct {
	Kind    string `msgpack:"k"`
	Key     string `msgpack:"y"`
	Version uint64 `msgpack:"v"`
}

func newChanges(shards uint32, tell func(segue.NodeID, notice)) *Changes {
	return &Changes{notify: tell, shards: make([]shardChanges, shards)}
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

// await returns the next change of a process, to be given to leave.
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

// forget drops a change for which nobody waits. The caller holds s.mu.
func (w *Changes) forget(s *shardChanges, addr segue.Address, c *change) {
	if c.waiting == 0 && len(c.nodes) == 0 && s.of[addr] == c {
		delete(s.of, addr)
		w.Count.Add(-1)
	}
}

// subscribe has a node told of the next change of a process, unless it comes after a time.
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

// Changed tells of a change to whoever waits for it.
func (w *Changes) Changed(addr segue.Address, version uint64) {
	if w.Count.Load() == 0 {
		return // nearly always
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

// Moved tells the watchers at this node that processes of a shard may have another owner.
// Other nodes see that themselves, and may have asked this one already, which it is now. A
// quarantined process has a shard of its own, and all are told.
func (w *Changes) Moved(shard segue.ShardID) {
	list := w.shards
	if int(shard) < len(list) {
		list = list[shard : shard+1]
	}

	for i := range list {
		s := &list[i]
		if s.moves.Add(1); w.Count.Load() == 0 {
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

// Sweep forgets the nodes that have not asked again.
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
