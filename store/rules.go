package store

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
)

// Validate returns an error matching [ErrInvalid] for a malformed Write. Implementations
// call it first.
func Validate(batches []Batch) error {
	for _, b := range batches {
		for _, op := range b.Ops {
			switch {
			case op.Kind > OpDeleteRange:
				return fmt.Errorf("%w: shard %d: unknown operation %d", ErrInvalid, b.Shard, op.Kind)
			case len(op.Key) == 0 && op.Kind != OpDeleteRange:
				return fmt.Errorf("%w: shard %d: empty key", ErrInvalid, b.Shard)
			case len(op.Key) > MaxKey || len(op.End) > MaxKey:
				return fmt.Errorf("%w: shard %d: key exceeds %d bytes", ErrInvalid, b.Shard, MaxKey)
			case len(op.Value) > MaxValue:
				return fmt.Errorf("%w: shard %d: value of %q exceeds %d bytes", ErrInvalid, b.Shard, op.Key, MaxValue)
			}
		}
	}

	return nil
}

// Fence checks fencing tokens for implementations of [Store.Write]. It returns a [*StaleError] if a batch's token
// is lower than the stored token of its shard, and otherwise the new token of each shard that the batches raise.
// All batches are compared with the stored token, so their order within one Write does not matter.
func Fence(batches []Batch, stored map[segue.ShardID]segue.Token) (raised map[segue.ShardID]segue.Token, err error) {
	var stale map[segue.ShardID]segue.Token

	for _, b := range batches {
		switch order := b.Token.Compare(stored[b.Shard]); {
		case order < 0:
			stale = with(stale, b.Shard, stored[b.Shard])
		case order > 0 && b.Token.Compare(raised[b.Shard]) > 0:
			raised = with(raised, b.Shard, b.Token)
		}
	}

	if stale != nil {
		return nil, &StaleError{Current: stale}
	}

	return raised, nil
}

func with(m map[segue.ShardID]segue.Token, shard segue.ShardID, t segue.Token) map[segue.ShardID]segue.Token {
	if m == nil {
		m = map[segue.ShardID]segue.Token{}
	}

	m[shard] = t

	return m
}

// A Binding is what an implementation stores about the clusters that have bound it.
type Binding struct {
	Current Cluster
	Former  [][16]byte // IDs of superseded clusters, which may never bind again
}

// Bind returns the binding after cluster c attaches to the store, for implementations of [Store.Bind]. A new
// cluster supersedes the current one, and must have the same name and shard count unless the store is empty (has
// no records). If the result has another Current than b, the caller must store it and reset all fencing tokens in
// one transaction.
func (b Binding) Bind(c Cluster, empty bool) (Binding, error) {
	switch {
	case c.ID == [16]byte{} || c.Shards == 0:
		return b, fmt.Errorf("%w: a cluster needs an ID and a shard count", ErrInvalid)
	case c == b.Current:
		return b, nil
	case slices.Contains(b.Former, c.ID):
		return b, fmt.Errorf("%w; stop this node, and restart it with an empty data directory to join that cluster", ErrSuperseded)
	case b.Current == Cluster{}:
		return Binding{Current: c}, nil
	case (!empty || c.ID == b.Current.ID) && (c.Name != b.Current.Name || c.Shards != b.Current.Shards):
		return b, fmt.Errorf("%w: it holds cluster %q with %d shards, not %q with %d; use those settings or another store",
			ErrMismatch, b.Current.Name, b.Current.Shards, c.Name, c.Shards)
	}

	return Binding{Current: c, Former: append(slices.Clip(b.Former), b.Current.ID)}, nil
}
