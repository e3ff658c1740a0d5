package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/store"
)

// StoredVersions reads a shard and calls found with the oldest schema version of each process.
// That can be older than the release's own: a process is stored as it arrived or was mirrored.
func (w *Writer) StoredVersions(ctx context.Context, shard segue.ShardID, found func(addr segue.Address, oldest schema.Version)) error {
	return w.ScanVersions(ctx, shard, segue.Address{}, func(addr segue.Address, oldest schema.Version) bool {
		found(addr, oldest)

		return true
	})
}

var errScanStopped = errors.New("the caller has stopped the scan")

// ScanVersions is like [Writer.StoredVersions], but stops when found returns false. If the argument after is not
// zero, the scan starts at the next address in key order.
func (w *Writer) ScanVersions(
	ctx context.Context, shard segue.ShardID, after segue.Address, found func(segue.Address, schema.Version) bool,
) error {
	if err := w.Flush(ctx); err != nil {
		return err
	}

	query := store.Query{Prefix: []byte(processPrefix)}
	if after != (segue.Address{}) {
		query.After = subKey(headKey(after), classEnd)
	}

	err := w.scan(ctx, shard, query, func(p *storedProcess) error {
		if v := w.versionOf(p); v != 0 && !found(p.addr, v) {
			return errScanStopped
		}

		return nil
	})
	if err != nil && !errors.Is(err, errScanStopped) {
		return fmt.Errorf("%w: failed to read shard %d: %w", segue.ErrStorage, shard, err)
	}

	return nil
}

// versionOf returns the oldest schema version in a chain and on its shelf. This release's own version counts only
// if there is no other, not even a newer one. It returns 0 if the chain has no state, or is damaged so that no
// release reads it.
func (w *Writer) versionOf(p *storedProcess) (oldest schema.Version) {
	chain, _, err := p.replay(w.Host.LimitsOf(p.addr.Kind))
	if err != nil {
		return 0
	}

	var head schema.Version
	if k := w.Kinds[p.addr.Kind]; k != nil {
		head = k.State.Head()
	}

	for _, sealed := range chain.Records {
		r, _ := sealed.Record(0) // empty if it is damaged
		state, shelved := image.VersionsOf(&r)

		for _, v := range [...]schema.Version{state, shelved} {
			if v != 0 && (oldest == 0 || oldest == head || (v < oldest && v != head)) {
				oldest = v
			}
		}
	}

	return oldest
}
