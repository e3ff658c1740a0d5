package durable

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/store"
)

// unconsentedKey is the key, in a shared store's metadata, of a copy of [notes.Unconsented] as JSON. A cluster that forms
// anew would otherwise take its own start for an operator's consent.
const unconsentedKey = "u"

// appendUnconsented appends the operation that copies the note to the store, if the cluster has that note.
func (be *backend) appendUnconsented(ops []store.Op) []store.Op {
	note := notes.Unconsented.Current(be.Cluster)
	if !note.Found {
		return ops
	}

	value, _ := json.Marshal(note.Value) //nolint:errchkjson // cannot fail: it holds only names and numbers

	return append(ops, store.Put([]byte(unconsentedKey), value))
}

// inheritUnconsented gives a new cluster the note of the former one. It must precede the first load.
func (be *backend) inheritUnconsented(ctx context.Context) error {
	note := notes.Unconsented.Current(be.Cluster)
	if note.Found || !be.shared() {
		return nil
	}

	value, found, err := be.lookup(ctx, metaShard, unconsentedKey)
	if !found {
		return err
	}

	var kinds map[string]notes.Waiting

	if json.Unmarshal(value, &kinds) != nil {
		return fmt.Errorf("the record of the major versions that wait for consent is damaged in %s; check that this release is the one "+
			"that should serve, and delete the record; see docs/reference/stores.md#a-new-cluster-on-a-used-database", be.location())
	}

	if len(kinds) == 0 {
		return nil
	}

	if _, err := note.Update(ctx, be.Cluster, kinds); err != nil {
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}

	return nil
}
