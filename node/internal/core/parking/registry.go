package parking

import (
	"maps"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
)

// A Format identifies the schema in which a parked record was written.
type Format struct {
	Kind        string
	Version     schema.Version
	Fingerprint schema.Fingerprint
	// Unknown is true if this node's release lacks the kind altogether.
	Unknown bool
}

// ReadableBy reports whether a release can decode the format. Its conversion steps may still fail on a given
// state.
func (f Format) ReadableBy(m *schema.Manifest) bool {
	if fingerprint, ok := m.Fingerprint(f.Version); m.Kind != f.Kind || !ok || fingerprint != f.Fingerprint {
		return false
	}

	return !slices.ContainsFunc(m.Exits, func(e schema.Exit) bool { return e.From >= f.Version && e.Verdict == schema.VerdictRestart })
}

// A Registry lists the parked processes of a node. The zero Registry is empty. Its methods
// may be called concurrently.
type Registry struct {
	mu      sync.Mutex // guards the fields below
	formats map[segue.Address]Format
	counts  map[group]int
}

type group struct {
	shard  segue.ShardID
	format Format
}

// Add records a parked process under its home shard.
func (r *Registry) Add(shard segue.ShardID, addr segue.Address, f Format) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.remove(shard, addr)

	if r.formats == nil {
		r.formats, r.counts = map[segue.Address]Format{}, map[group]int{}
	}

	r.formats[addr] = f
	r.counts[group{shard, f}]++
}

// Remove forgets a process that has left the node or was reset.
func (r *Registry) Remove(shard segue.ShardID, addr segue.Address) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.remove(shard, addr)
}

func (r *Registry) remove(shard segue.ShardID, addr segue.Address) {
	f, ok := r.formats[addr]
	if !ok {
		return
	}

	delete(r.formats, addr)

	g := group{shard, f}
	r.counts[g]--
	if r.counts[g] == 0 {
		delete(r.counts, g)
	}

	if len(r.formats) == 0 {
		r.formats, r.counts = nil, nil // an emptied map keeps its memory
	}
}

// A Census counts parked processes by shard and format.
type Census map[segue.ShardID]map[Format]int

// A Quarantined holds the two shard IDs of a quarantined process: the shard created for it alone, and its home
// shard.
type Quarantined struct{ ID, Home segue.ShardID }

// Census counts the parked processes, each quarantined one under its own shard.
func (r *Registry) Census(quarantined map[segue.Address]Quarantined) Census {
	r.mu.Lock()
	defer r.mu.Unlock()

	counts := maps.Clone(r.counts)

	for addr, q := range quarantined {
		if f, ok := r.formats[addr]; ok {
			counts[group{q.Home, f}]--
			counts[group{q.ID, f}]++
		}
	}

	census := Census{}

	for g, n := range counts {
		if n == 0 {
			continue
		}

		if census[g.shard] == nil {
			census[g.shard] = map[Format]int{}
		}

		census[g.shard][g.format] = n
	}

	return census
}
