package apitest

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/file/backupfile"
)

// OneCopy is a cluster that always has the retained copy memory-7, without processes.
type OneCopy struct{}

// Copies implements httpapi.Copies.
func (OneCopy) Copies(context.Context) admin.Copies {
	return admin.Copies{Unreachable: []string{Name(2)}, Copies: []admin.Copy{{
		ID: "memory-7", Node: Name(1), Files: []string{"/data/memory-7.1.retained"}, Shards: []segue.ShardID{6}, Written: time.Now(),
		Positions: []admin.CopyPosition{{Shard: 6, Epoch: 2, Writes: 40}}, Newest: []segue.ShardID{6},
	}}, Shelved: []admin.Shelved{{Kind: "game", Node: Name(1), Processes: 2}}}
}

// FetchCopy implements httpapi.Copies.
func (OneCopy) FetchCopy(_ context.Context, id string, open func(backupfile.Header) (*backupfile.Writer, error)) error {
	out, err := open(backupfile.Header{ID: id})
	if err != nil {
		return err
	}

	return out.Close()
}

// DiscardCopy implements httpapi.Copies.
func (o OneCopy) DiscardCopy(ctx context.Context, id string) (admin.Copy, error) {
	if c := o.Copies(ctx).Copies[0]; c.ID == id {
		return c, nil
	}

	return admin.Copy{}, fmt.Errorf("no running node has the copy %q: %w", id, segue.ErrRefused)
}
