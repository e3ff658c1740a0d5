package coldstart

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// sampleSize is the number of processes after which no further shard is read.
const sampleSize = 1000

// A tally is the sample of one kind.
type tally struct {
	passed, failed int
	example        string
}

// sample decodes stored processes, and returns why the release is incompatible if most processes of a kind fail.
// Like the check against running nodes, it tolerates a failing minority, which will be parked.
func (g *Guard) sample(ctx context.Context) (reason string, err error) {
	kinds, sampled := map[string]tally{}, 0

	check := func(addr segue.Address, stored handoff.Sealed) {
		r, err := stored.Record(g.Lifecycle.Clock())
		if err != nil || r.Codec != handoff.CodecMsgpack || g.Kinds[addr.Kind] == nil { // a later load reports or parks the process
			return
		}

		t := kinds[addr.Kind]

		if err := g.Images.Check(addr, r); err != nil {
			t.failed, t.example = t.failed+1, cmp.Or(t.example, fmt.Sprintf("%s: %v", addr, err))
		} else {
			t.passed++
		}

		kinds[addr.Kind] = t
		sampled++
	}

	for _, shard := range g.shards() {
		if err := g.Store.EachStored(ctx, shard, check); err != nil {
			return "", err
		}

		if sampled >= sampleSize {
			break
		}
	}

	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		if t := kinds[kind]; t.failed > t.passed {
			return fmt.Sprintf("it cannot read %d of %d sampled processes of kind %s in the store, such as %s",
				t.failed, t.failed+t.passed, kind, t.example), nil
		}
	}

	return "", nil
}

// shards returns the shards that are not reserved for a member of another release.
func (g *Guard) shards() (list []segue.ShardID) {
	g.Cluster.Table(func(t *ownership.Table) {
		for i := range t.Shards {
			if owner := t.Shards[i].Owner; !t.Awaited(owner) || t.Members[owner].Release == g.Release {
				list = append(list, segue.ShardID(i))
			}
		}
	})

	return list
}
