package retain

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// compareAtOnce is the number of processes that are compared at a time.
const compareAtOnce = 32

// A savedProcess is a process of a file, without its record.
type savedProcess struct {
	addr segue.Address
	from *image.Provenance
}

// findNewer returns a process of some shards that the file may have in a newer state than the cluster, or nil. It
// tries the result of the previous call first, so that a file which must stay costs one query.
func (s *Service) findNewer(ctx context.Context, f *file, shards []segue.ShardID, previous *savedProcess) (*savedProcess, error) {
	if previous != nil && s.firstNewer(ctx, []*savedProcess{previous}) != nil {
		return previous, nil
	}

	in, err := os.Open(f.Path)
	if err != nil {
		return nil, err
	}
	defer in.Close()

	r, err := backupfile.NewReader(in)
	if err != nil {
		return nil, err
	}

	var batch []*savedProcess

	for p, err := range r.All() {
		if errors.Is(err, backupfile.ErrDamaged) { // the rest of a damaged file cannot be restored
			break
		} else if err != nil {
			return nil, err
		}

		if from := s.Images.Retained(p); from != nil && slices.Contains(shards, segue.ShardOf(p.Address, s.Cluster.Shards())) {
			batch = append(batch, &savedProcess{p.Address, from})
		}

		if len(batch) == compareAtOnce {
			if newer := s.firstNewer(ctx, batch); newer != nil {
				return newer, nil
			}

			batch = nil
		}
	}

	return s.firstNewer(ctx, batch), nil
}

// firstNewer returns the first process that is not known to be up to date in the cluster, or nil.
func (s *Service) firstNewer(ctx context.Context, list []*savedProcess) *savedProcess {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	upToDate, _ := peer.All(ctx, list, func(ctx context.Context, _ int, p *savedProcess) (bool, error) {
		standing, err := s.Compare(ctx, p.addr, p.from)

		return err == nil && standing == image.UpToDate, nil
	})

	if i := slices.Index(upToDate, false); i >= 0 {
		return list[i]
	}

	return nil
}
