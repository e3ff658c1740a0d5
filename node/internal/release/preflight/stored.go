package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/node/internal/core/job"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// The bodies of [OpStored]. They are part of the wire format.
type (
	// A StoredRequest has the oldest version that a release reads, by kind.
	StoredRequest struct {
		Oldest map[string]schema.Version `msgpack:"o"`
	}
	// The StoredResponse describes, by kind, the owned processes that are stored in older versions.
	StoredResponse struct {
		Kinds map[string]Outdated `msgpack:"k"`
	}
	// Outdated counts such processes, and names one with the oldest version.
	Outdated struct {
		Count   uint64         `msgpack:"n"`
		Version schema.Version `msgpack:"v"`
		Example string         `msgpack:"e"`
	}
)

// clearedShards remembers the shards without outdated processes, so that a check that ran out
// of time continues where it stopped.
type clearedShards struct {
	mu     sync.Mutex
	shards map[segue.ShardID]clearance
}

// A clearance records that a shard had no outdated processes. It is valid until the shard's next session, because
// this node stores older versions only when it exchanges records with a peer.
type clearance struct {
	epoch   segue.Epoch
	session segue.SessionID
	oldest  map[string]schema.Version
}

func (c *clearedShards) has(shard segue.ShardID, want clearance) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	got := c.shards[shard]

	return got.epoch == want.epoch && got.session == want.session && maps.Equal(got.oldest, want.oldest)
}

func (c *clearedShards) add(shard segue.ShardID, entry clearance) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.shards == nil {
		c.shards = map[segue.ShardID]clearance{}
	}

	c.shards[shard] = entry
}

// OpStored is answered by [Checker.ServeStored].
const OpStored = peer.Op[StoredRequest, StoredResponse](peer.MethodStored)

// ServeStored searches the store for processes of this node that a release could not read.
func (pf *Checker) ServeStored(ctx context.Context, q *StoredRequest) (*StoredResponse, error) {
	a, d := &StoredResponse{Kinds: map[string]Outdated{}}, pf.Lifecycle.Driver()
	if pf.StoredVersions == nil || d == nil {
		return a, nil
	}

	for shard := range segue.ShardID(pf.Cluster.Shards()) {
		var v view.View

		d.Inspect(shard, func(r *handoff.Replica) { v = r.View() })

		entry, clean := clearance{v.Epoch, v.LastSession, q.Oldest}, true
		if v.Owner != d.Self() || pf.cleared.has(shard, entry) {
			continue
		}

		err := pf.StoredVersions(ctx, shard, func(addr segue.Address, version schema.Version) {
			if version < q.Oldest[addr.Kind] {
				a.Kinds[addr.Kind], clean = a.Kinds[addr.Kind].plus(Outdated{1, version, addr.String()}), false
			}
		})
		if err != nil {
			return nil, err
		}

		if clean && v.Session.ID == 0 && v.MirrorSession == 0 {
			pf.cleared.add(shard, entry)
		}
	}

	return a, nil
}

func (o Outdated) plus(other Outdated) Outdated {
	if o.Count == 0 || other.Version < o.Version {
		o.Version, o.Example = other.Version, other.Example
	}

	o.Count += other.Count

	return o
}

// droppedVersions finds the kinds for which next no longer reads a schema version that an old edition reads. It
// returns the oldest version that next reads of each. Usually there is no such kind.
func droppedVersions(old []Edition, next Edition) map[string]schema.Version {
	oldest := map[string]schema.Version{}

	for _, e := range old {
		for _, was := range e.Manifests {
			for _, is := range next.Manifests {
				if is.Kind == was.Kind && is.Oldest > was.Oldest {
					oldest[is.Kind] = is.Oldest
				}
			}
		}
	}

	return oldest
}

// storedRefusals returns a refusal for each kind that the owners store in a version that next cannot read.
func (pf *Checker) storedRefusals(ctx context.Context, owners []ownership.Member, old []Edition, next Edition) ([]error, error) {
	q := &StoredRequest{Oldest: droppedVersions(old, next)}
	if len(q.Oldest) == 0 {
		return nil, nil
	}

	owners = slices.DeleteFunc(slices.Clone(owners), func(m ownership.Member) bool { return m.Storage == ownership.StorageNone })

	end := job.Step(ctx, func(context.Context) string { return "searching for old schema versions" })
	defer end()

	answers, err := peer.All(ctx, owners, func(ctx context.Context, _ int, m ownership.Member) (*StoredResponse, error) {
		return OpStored.Ask(ctx, pf.Peers, m.Node, q)
	})
	if err != nil {
		return nil, fmt.Errorf("failed to search the store for old schema versions; a retry continues the search: %w", err)
	}

	kinds := map[string]Outdated{}

	for _, a := range answers {
		for kind, o := range a.Kinds {
			kinds[kind] = kinds[kind].plus(o)
		}
	}

	var problems []error

	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		o := kinds[kind]
		problems = append(problems, fmt.Errorf("release %s reads kind %s from version %d on, but older versions are still stored "+
			"(processes: %d, such as %q in version %d); keep the steps from version %d, or run: segue versions rewrite",
			next.Release, kind, q.Oldest[kind], o.Count, o.Example, o.Version, o.Version))
	}

	return problems, nil
}
