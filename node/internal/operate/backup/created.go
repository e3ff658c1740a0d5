package backup

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// A census remembers the processes of a backup, in eight bytes each. After a collision of hashes, a process that was created since
// would be kept. The zero value is empty.
type census struct {
	seed   maphash.Seed
	hashes []uint64
}

func (c *census) add(addr segue.Address) {
	c.hashes = append(c.hashes, c.hash(addr))
}

func (c *census) hash(addr segue.Address) uint64 {
	if c.seed == (maphash.Seed{}) {
		c.seed = maphash.MakeSeed()
	}

	return maphash.Comparable(c.seed, addr)
}

// createdSince returns the selected processes that exist, are within the scope of a backup, and are not among its saved ones.
func (s *Service) createdSince(
	ctx context.Context, h *backupfile.Header, saved *census, selected *selection, lost *losses,
) ([]segue.Address, error) {
	scope, err := newSelection(&h.Scope, s.Names)
	if err != nil {
		return nil, err
	}

	slices.Sort(saved.hashes)

	var created []segue.Address

	for list, err := range s.lists(ctx, lost) {
		if err != nil {
			return nil, err
		}

		for _, addr := range list {
			if _, found := slices.BinarySearch(saved.hashes, saved.hash(addr)); !found && scope.match(addr) && selected.match(addr) {
				created = append(created, addr)
			}
		}
	}

	return s.present(ctx, created)
}

// present removes the processes that have ended or were lost from a list.
func (s *Service) present(ctx context.Context, list []segue.Address) ([]segue.Address, error) {
	w := s.window(ctx)
	defer w.Stop()

	for i, addr := range list {
		_ = w.Go(0, func(ctx context.Context) error { // Wait returns any error
			a, err := s.presence(ctx, addr)
			if err != nil {
				return fmt.Errorf("failed to check %s: %w", addr, err)
			}

			if a.Presence != operator.Present {
				list[i] = segue.Address{}
			}

			return nil
		})
	}

	if err := w.Wait(); err != nil {
		return nil, err
	}

	return slices.DeleteFunc(list, func(addr segue.Address) bool { return addr == segue.Address{} }), nil
}

// mayRemove returns an error unless a process that is missing from a backup must have been created since.
func (s *Service) mayRemove(h *backupfile.Header) (err error) {
	s.Cluster.Table(func(t *ownership.Table) {
		if h.ClusterID != segue.NodeID(t.ID).String() {
			err = errors.New("is a retained copy, is of another cluster, or was written by Segue 0.6.0 or earlier")
		}
	})

	// An undo of a restore names its keys.
	onlyKeys := len(h.Scope.Keys) > 0 && len(h.Scope.Prefixes)+len(h.Scope.Kinds) == 0
	if h.Lossy() && !onlyKeys {
		err = errors.New("lacks lost processes")
	}

	if err != nil {
		return fmt.Errorf("the backup %s, so it does not show which processes were created since; restore without --remove-created: %w",
			err.Error(), segue.ErrRefused)
	}

	return nil
}

// removeCreated deletes the selected processes that the backup lacks. A dry run only lists them.
func (p *partial) removeCreated(ctx context.Context) (err error) {
	p.created, err = p.svc.createdSince(ctx, &p.in.Header, &p.saved, p.selection, &p.losses)
	p.created = slices.DeleteFunc(p.created, p.unchecked)

	if err := firstError(err, p.selection.unmatched()); err != nil || p.options.DryRun {
		return err
	}

	body, err := wire.Marshal(&operator.Repair{Delete: true})
	if err != nil {
		return fmt.Errorf("encode a deletion: %w", err)
	}

	w := p.svc.window(ctx)
	defer w.Stop()

	for _, addr := range p.created {
		_ = w.Go(0, func(ctx context.Context) error { // Wait returns any error
			return retry(ctx, func(ctx context.Context) error {
				if _, err := p.svc.Router.Write(ctx, addr, handoff.MessageRepair, body); err != nil && !errors.Is(err, segue.ErrNotFound) {
					return fmt.Errorf("failed to remove %s: %w", addr, err)
				}

				return nil
			})
		})
	}

	if err := w.Wait(); err != nil {
		return err
	}

	p.removed = map[segue.Address]bool{}
	for _, addr := range p.created {
		p.removed[addr] = true
	}

	return nil
}
