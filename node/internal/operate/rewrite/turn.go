package rewrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// maxBatch is the number of processes that are rewritten at the same time, and so share a commit.
const maxBatch = 64

// An order is the body of a [host.RewriteMessage]. It is part of the wire format.
type order struct {
	Sweep   bool `msgpack:"s"`           // write only to delete a shelf
	Discard bool `msgpack:"d,omitempty"` // an operator has named the kind, and thereby consents to deleting any shelf
}

// Command returns the turn that stores a process whole, in its owner's version.
func (s *Service) Command() host.Command {
	return host.NewCommand(host.RewriteMessage, host.Writes, image.Live|image.Ended|image.Poisoned, s.turn)
}

func (s *Service) turn(p host.Process, o *order) (*bool, error) {
	if p.Kind() == nil || (!p.HasShelf() && (o.Sweep || !p.Exists())) {
		return nil, host.ErrNoop
	}

	if err := s.refuseInRollout(); err != nil {
		return nil, err
	}

	shelved, err := p.Shelved()
	own := p.Kind().State.Head()
	at := sweptShard{segue.ShardOf(p.Addr, s.Cluster.Shards()), p.Addr.Kind}

	// A rewrite of all kinds serves to retire old schema steps, so it discards only shelved states of older versions.
	givenUp := s.Consent.Obsolete(p.Addr.Kind, own, shelved.Version) || (!o.Sweep && shelved.Version < own)

	proof := disposal.Judge(disposal.Evidence{Copy: shelved.Copy, Consented: o.Discard || (givenUp && err == nil)})
	if o.Sweep && !proof.Valid() {
		s.kept.add(at)

		return nil, host.ErrNoop
	}

	if proof.Valid() && !shelved.Copy.Empty { // the other shelves of the shard follow
		s.kept.forget(at)
	}

	p.DropShelf(proof, shelved.Timers)
	s.Images.Trim(&p.Content)

	return new(true), nil
}

// A Tally counts the outcomes of turns. It is part of the wire format.
type Tally struct {
	Rewritten  uint64 `msgpack:"n"`
	Unreadable uint64 `msgpack:"u"`
	Example    string `msgpack:"e"` // address of an unreadable process
}

// batchSize returns how many processes a rate per second allows in 100 ms, between 1 and maxBatch.
func batchSize(rate int) int { return min(max(rate/10, 1), maxBatch) }

// write runs the turns of a batch. It takes long enough not to exceed rate processes per second.
func (s *Service) write(ctx context.Context, batch []segue.Address, o order, rate int, t *Tally) (failed error) {
	body, err := wire.Marshal(&o)
	if err != nil {
		return fmt.Errorf("encode the request: %w", err)
	}

	var group sync.WaitGroup

	errs := make([]error, len(batch))

	for i, addr := range batch {
		group.Go(func() { _, errs[i] = s.Router.Write(ctx, addr, host.RewriteMessage, body) })
	}

	clock.Pause(ctx, time.Duration(len(batch))*time.Second/time.Duration(rate))
	group.Wait()

	for i, err := range errs {
		switch {
		case err == nil:
			t.Rewritten++
		case errors.Is(err, segue.ErrNotFound), errors.Is(err, segue.ErrProcessLost):
		case errors.Is(err, segue.ErrPoisoned):
			t.Unreadable++
			t.Example = batch[i].String()
		default:
			failed = cmp.Or(failed, fmt.Errorf("rewrite %s: %w", batch[i], err))
		}
	}

	return failed
}
