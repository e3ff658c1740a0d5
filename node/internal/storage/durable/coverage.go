package durable

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/store"
)

// Segue 0.4.0 and earlier change a stored shard without updating its coverage. The coverage therefore counts only if
// every incarnation that may have written since is known to keep it. See docs/internals/admission.md.

// keepsCoverage is the value of [backend.startKey] for an incarnation that keeps the coverage up to date.
const keepsCoverage = "c"

// lookup reads a key that may be absent. A damaged key is found, without a value.
func (be *backend) lookup(ctx context.Context, shard segue.ShardID, key string) (value []byte, found bool, err error) {
	value, err = boundedReader{be.Store}.Get(ctx, shard, []byte(key))
	if _, damaged := errors.AsType[*store.DamagedError](err); damaged || errors.Is(err, store.ErrNotFound) {
		return nil, damaged, nil
	}

	return value, err == nil, err
}

// keepCoverage reports whether all the incarnations are known to keep the coverage in this store.
func (be *backend) keepCoverage(ctx context.Context, incarnations ...segue.Incarnation) (bool, error) {
	for _, inc := range incarnations {
		if value, _, err := be.lookup(ctx, be.positionShard(inc), string(be.startKey(inc))); string(value) != keepsCoverage {
			return false, err
		}
	}

	return true, nil
}

// dropStaleCoverage deletes all coverage from an embedded store that an older version has used last.
func (be *backend) dropStaleCoverage(ctx context.Context) error {
	if be.shared() {
		return nil
	}

	users, _, err := be.lookup(ctx, metaShard, string(nodeKey(be.Cluster.ID())))
	if len(users) < 8 {
		return err
	}

	if kept, err := be.keepCoverage(ctx, segue.Incarnation(binary.BigEndian.Uint64(users))); kept || err != nil {
		return err
	}

	var batches []store.Batch

	for shard := range segue.ShardID(be.binding.Shards) {
		if _, found, err := be.lookup(ctx, shard, coverageKey); err != nil {
			return err
		} else if found {
			batches = append(batches, store.Batch{Shard: shard, Ops: []store.Op{deleteCoverage()}})
		}
	}

	if len(batches) == 0 {
		return nil
	}

	return be.Store.Write(ctx, batches)
}

// readCoverage adds the stored coverage to a load, if it is current. It must run before the audit, which overwrites the key
// of the shard's last auditor.
func (ld *loader) readCoverage(ctx context.Context, load *handoff.Write, lineage *cluster.Lineage, l *handoff.Loaded) error {
	if load.Process != (segue.Address{}) {
		if kept, err := ld.keepCoverage(ctx, load.From.Inc); !kept {
			return err
		}

		return ld.expect(ctx, load.Home, []string{load.Process.String()}, l)
	}

	value, found, err := ld.lookup(ctx, load.Home, coverageKey)
	if !found {
		return err
	}

	signature := value[:min(len(value), len(ld.signature()))]

	if current, err := ld.coverageCurrent(ctx, load.Home, signature, lineage); err != nil {
		return err
	} else if !current && !lineage.Inherited && len(l.Processes) > 0 && ownedBefore(lineage, ld.decodeAuditor(signature)) {
		l.Coverage.Lost = []string{"(possibly: writes of an owner that did not use the store)"} // the load should have discarded the copy

		return nil
	} else if !current {
		ld.pending.enqueue(&job{Shard: load.Shard, Home: load.Home, token: ld.tokenOf(load), ops: []store.Op{deleteCoverage()}})

		return nil
	}

	l.Coverage = coverage.Decode(value[len(signature):])

	if inc := lineage.PartialMirror; inc != 0 && inc == ld.decodeAuditor(signature) {
		for i := range l.Processes { // a mirror's record of a quarantined process is left from an earlier copy
			p := &l.Processes[i]
			p.Gap = p.Gap || slices.Contains(l.Coverage.Lacks, p.Process.String())
		}

		return nil
	}

	return ld.expect(ctx, load.Home, l.Coverage.Lacks, l)
}

// ownedBefore reports whether an incarnation owned a shard before its previous owner did.
func ownedBefore(lineage *cluster.Lineage, inc segue.Incarnation) bool {
	return inc != 0 && slices.Index(lineage.Owners[:], inc) > 0
}

// expect sets l.Coverage.Lacks to the named quarantined processes that have not ended, so that the load looks for them.
func (ld *loader) expect(ctx context.Context, home segue.ShardID, names []string, l *handoff.Loaded) error {
	l.Coverage.Lacks = nil

	for _, name := range names {
		if _, ended, err := ld.lookup(ctx, home, endedPrefix+name); err != nil {
			return err
		} else if !ended {
			l.Coverage.Lacks = append(l.Coverage.Lacks, name)
		}
	}

	return nil
}

// coverageCurrent reports whether the coverage with a signature describes the stored shard.
func (ld *loader) coverageCurrent(ctx context.Context, shard segue.ShardID, signature []byte, lineage *cluster.Lineage) (bool, error) {
	if !ld.shared() { // see dropStaleCoverage
		return true, nil
	}

	// For a writer of a former cluster this finds the end of the lineage, so all owners of this cluster count.
	i := slices.Index(lineage.Owners[:], ld.decodeAuditor(signature))
	if i < 0 {
		return false, nil
	}

	auditor, found, err := ld.lookup(ctx, shard, auditorKey)
	if err != nil {
		return false, err
	}

	since := slices.Clone(lineage.Owners[:i])
	if found && !bytes.Equal(auditor, signature) {
		since = append(since, ld.decodeAuditor(auditor))
	}

	return ld.keepCoverage(ctx, since...)
}

// ended reports whether a stored record holds only the replies of a process that no longer exists.
func (be *backend) ended(s handoff.Sealed) bool {
	if s.Bytes == nil {
		return false
	}

	r, err := s.Record(be.Lifecycle.Clock())

	return err == nil && r.Codec == handoff.CodecNone && !r.Exists()
}
