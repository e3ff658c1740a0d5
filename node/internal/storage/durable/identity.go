package durable

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/store"
)

// A node writes to a store only after it has verified that the store is the cluster's. The first
// node of a shared store adopts it: it writes a key there, and then a note that names the key.

var (
	errWrongStore = errors.New("wrong store")
	errLostStore  = errors.New("stored data is missing") // fatal for the node

	// A lost race for adoption is no fault of the store. The next attempt finds out whether the other node has the same one.
	errAdopted = errors.New("another node has just adopted a store")
)

// adopter returns the incarnation that has adopted the cluster's shared store, or 0.
func adopter(t *ownership.Table) segue.Incarnation {
	return notes.StoreAdopter.Read(t).Value
}

// recognize reads a shared store. It returns the incarnation that adopted it, which is this one
// if the cluster has no store yet, or an error if the node must not use it.
func (be *backend) recognize(ctx context.Context, t *ownership.Table) (segue.Incarnation, error) {
	bound, err := be.Store.Cluster(ctx)
	if err != nil {
		return 0, err
	}

	if bound.ID == t.ID {
		if adopter(t) == 0 {
			return be.Cluster.Inc(), nil
		}

		if adopted, err := be.adoptedBy(ctx, t, adopter(t)); adopted || err != nil {
			return adopter(t), err
		}
	}

	if be.reliesOnStore(t) {
		return 0, be.wrongStore(t, bound)
	}

	if bound.ID != t.ID && len(be.servedWithoutStore(t)) > 0 {
		held, err := be.holdsProcesses(ctx, bound.Shards)
		if err != nil {
			return 0, err
		}

		if held {
			return 0, be.wouldOverwrite(bound.Name)
		}
	}

	return be.Cluster.Inc(), nil
}

// adoptedBy reports whether the store has an incarnation's identity key. It also accepts a store in which nodes
// have registered but which has no identity key of this cluster: only versions of Segue that predate those keys
// have written to it, as with an old backup of the database.
func (be *backend) adoptedBy(ctx context.Context, t *ownership.Table, inc segue.Incarnation) (bool, error) {
	var registered, adopted bool

	for record, err := range store.All(ctx, be.Store, metaShard, store.Query{KeysOnly: true}) {
		switch {
		case err != nil:
			return false, err
		case bytes.Equal(record.Key, identityKey(t.ID, inc)):
			return true, nil
		case record.Key[0] == classIdentity:
			adopted = adopted || bytes.HasPrefix(record.Key[1:], t.ID[:])
		case record.Key[0] == classNode:
			registered = true
		}
	}

	return registered && !adopted, nil
}

// reliesOnStore reports whether the cluster has state in a shared store, or nodes that use one.
func (be *backend) reliesOnStore(t *ownership.Table) bool {
	self, adopted := be.Cluster.Inc(), adopter(t) != 0

	for id, s := range t.All() {
		l := be.Cluster.Lineage(id)
		if l.Storage == ownership.StorageShared && (s.OwnerInc != self || l.Inherited) && (adopted || !l.Unused) {
			return true
		}
	}

	return slices.ContainsFunc(be.sharers(t), func(m ownership.Member) bool {
		return m.Inc == adopter(t) || recordedPosition(t, m.Inc) > 0
	})
}

// sharers returns the other live members with a shared store.
func (be *backend) sharers(t *ownership.Table) (list []ownership.Member) {
	for _, m := range t.Members {
		if m.Storage == ownership.StorageShared && !m.Fenced && m.Node != be.Cluster.ID() {
			list = append(list, m)
		}
	}

	return list
}

// servedWithoutStore returns the shards that have had an owner without the shared store.
func (be *backend) servedWithoutStore(t *ownership.Table) (shards []segue.ShardID) {
	for id, s := range t.All() {
		l := be.Cluster.Lineage(id)
		if (!s.Owner.IsZero() && l.Storage != ownership.StorageShared) || l.Outdated != (segue.Token{}) {
			shards = append(shards, id)
		}
	}

	return shards
}

// checkUnread refuses a shared store that has a former cluster's processes in a shard which this cluster began without
// it. The binding does not rule that out, because a node can bind the store before the shards are placed.
func (c *committer) checkUnread(ctx context.Context, t *ownership.Table) error {
	if TokenGeneration(t) <= generationStride { // no cluster has used the store before
		return nil
	}

	// With many shards or a distant store, the reads outlast one attempt. The next one continues them.
	shards := slices.DeleteFunc(c.servedWithoutStore(t), func(id segue.ShardID) bool { return c.writable[id] })
	check := func(ctx context.Context, i int) (segue.ShardID, error) {
		return shards[i], c.checkWritable(ctx, shards[i])
	}

	for shard, err := range bulk.Ahead(ctx, len(shards), concurrentReads, check) {
		if err != nil {
			return err
		}

		c.writable[shard] = true
	}

	return nil
}

// checkWritable returns an error if a stored shard has processes that only a former cluster has read.
func (be *backend) checkWritable(ctx context.Context, shard segue.ShardID) error {
	held, err := be.shardHoldsProcesses(ctx, shard)
	if _, damaged := errors.AsType[*store.DamagedError](err); !held && !damaged {
		return err
	}

	// The auditor is read last, because another node may replace an empty shard meanwhile.
	auditor, _, err := be.lookup(ctx, shard, auditorKey)
	if err == nil && len(auditor) > 0 && be.decodeAuditor(auditor) == 0 {
		return be.wouldOverwrite(be.binding.Name)
	}

	return err
}

func (be *backend) holdsProcesses(ctx context.Context, shards uint32) (bool, error) {
	for shard := range segue.ShardID(shards) {
		if held, err := be.shardHoldsProcesses(ctx, shard); held || err != nil {
			return held, err
		}
	}

	return false, nil
}

func (be *backend) shardHoldsProcesses(ctx context.Context, shard segue.ShardID) (bool, error) {
	page, err := be.Store.Scan(ctx, shard, store.Query{Prefix: []byte(processPrefix), Limit: 1, KeysOnly: true})

	return err == nil && len(page.Records) > 0, err
}

func (be *backend) wouldOverwrite(cluster string) error {
	return fmt.Errorf("%w: %s holds the processes of a former cluster %q, which this running cluster would overwrite; "+
		"use an empty database, or stop all nodes and form a new cluster on this one", errWrongStore, be.location(), cluster)
}

func (be *backend) wrongStore(t *ownership.Table, bound store.Cluster) error {
	is := "is not the one that the cluster uses"

	switch bound.ID {
	case [16]byte{}:
		is = "is empty"
	case t.ID:
	default:
		is = fmt.Sprintf("belongs to another cluster, named %q", bound.Name)
	}

	return fmt.Errorf("%w: %s %s, and the cluster has its state elsewhere; configure the cluster's database and schema, "+
		"or restore it; to change databases, use segue backup and segue restore", errWrongStore, be.location(), is)
}

func (be *backend) location() string {
	if named, ok := be.Store.(fmt.Stringer); ok {
		return named.String()
	}

	return "the configured store"
}

// checkCurrent refuses a stale copy of the cluster's store, which lacks commits of running nodes. If it is the
// real store after a rewind, those nodes write their state again and the refusal ends.
func (be *backend) checkCurrent(ctx context.Context, t *ownership.Table) error {
	for _, m := range be.sharers(t) {
		intact, err := be.intact(ctx, m.Inc, recordedPosition(t, m.Inc))
		if err != nil {
			return err
		}

		if !intact {
			return fmt.Errorf("%w: %s lacks recent writes of %s; check that it is the cluster's primary database and not a copy",
				errWrongStore, be.location(), m.Name)
		}
	}

	return nil
}

// checkPresent refuses an embedded store that was lost or emptied while it held the only copy of a shard.
func (be *backend) checkPresent(ctx context.Context, t *ownership.Table) error {
	if stored, lost, err := be.registration(ctx); len(stored) > 0 || lost || err != nil {
		return err
	}

	for id, s := range t.All() {
		l := be.Cluster.Lineage(id)
		stored := s.Owner == be.Cluster.ID() && l.Storage == ownership.StorageLocal && recordedPosition(t, s.OwnerInc) > 0

		if stored && !l.Unused && s.Mirror.Session == 0 && t.FormerMirrorOf(id).IsZero() {
			return fmt.Errorf("%w: %s is empty, but this node stored shard %d in it; restore its files, "+
				"or accept the loss with: segue force-leave %s", errLostStore, be.location(), id, be.Cluster.ID())
		}
	}

	return nil
}

// adopt writes the note that names this incarnation as the adopter. The store must already have its identity key.
func (be *backend) adopt(ctx context.Context, t *ownership.Table) error {
	_, err := notes.StoreAdopter.Read(t).Update(ctx, be.Cluster, be.Cluster.Inc())

	switch now := notes.StoreAdopter.Current(be.Cluster).Value; {
	case now == be.Cluster.Inc():
		return nil
	case err != nil && now == adopter(t):
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}

	return errAdopted
}

// table returns a copy of the node's table.
func (be *backend) table() (t *ownership.Table) {
	be.Cluster.Table(func(current *ownership.Table) { t = current.Clone() })

	return t
}
