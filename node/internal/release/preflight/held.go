package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
)

// heldSample is the number of processes after which [Checker.CheckHeld] reads no further shard.
const heldSample = 1000

// CheckHeld returns why this release cannot read the state that this node holds, for example from a checkpoint, or "". It skips the
// shards that are still in a store, which package coldstart has checked.
func (pf *Checker) CheckHeld(ctx context.Context) (reason string, err error) {
	var (
		shards    []segue.ShardID
		restoring bool
		sample    admin.Rehearsal
		kinds     = map[string]admin.RehearsedKind{}
	)

	pf.Cluster.Table(func(t *ownership.Table) {
		for i := range t.Shards {
			if s := &t.Shards[i]; s.Owner == pf.Cluster.ID() {
				shards, restoring = append(shards, segue.ShardID(i)), restoring || s.OwnerInc != pf.Cluster.Inc()
			}
		}
	})

	if restoring {
		return "", fmt.Errorf("this node is regaining its shards: %w", segue.ErrRetry)
	}

	for _, shard := range shards {
		list, _ := pf.processesAfter(shard, "") // it is loading or moving

		for _, addr := range list[:min(len(list), heldSample-int(sample.Rehearsed))] {
			if k, seen := pf.checkHeld(ctx, addr, kinds[addr.Kind], &sample); seen {
				kinds[addr.Kind] = k
				sample.Rehearsed++
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		sample.Kinds = append(sample.Kinds, kinds[name])
	}

	return readiness.JudgeSample(&sample, true), context.Cause(ctx)
}

// checkHeld decodes a copy of a process, and counts the outcome in k. It reports false if there is nothing to decode.
func (pf *Checker) checkHeld(
	ctx context.Context, addr segue.Address, k admin.RehearsedKind, sample *admin.Rehearsal,
) (_ admin.RehearsedKind, seen bool) {
	a := pf.copyOf(ctx, addr, copyWait)
	if a.err != nil || a.copied.Unencodable != nil || a.copied.Record.Codec != handoff.CodecMsgpack || pf.Kinds[addr.Kind] == nil {
		return k, false
	}

	k.Kind = addr.Kind

	if f := failureOf(addr, pf.Images.Check(addr, a.copied.Record)); f != nil {
		k.Failed++

		sample.Failures = append(sample.Failures, admin.RehearsalFailure{Process: f.Process, Class: f.Class, Reason: f.Reason})
	} else {
		k.Passed++
	}

	return k, true
}
