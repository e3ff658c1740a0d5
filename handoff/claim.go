package handoff

import (
	"context"
	"errors"

	"github.com/segue-cluster/segue"
)

var errUndecided = errors.New("the session's outcome is not committed yet")

// claim lets the target commit a session whose source is gone but has sent all processes. It repeats the proposal
// until it succeeds or the local log shows how the session ended. The caller holds the shard's lock.
func (d *Driver) claim(s *slot, e *Effect) {
	shard := s.shard
	id := e.Session
	tally := e.Tally

	d.spawn(func(ctx context.Context) {
		d.cfg.Logger.InfoContext(ctx, "session source is gone, but all of its processes have arrived", "shard", shard, "session", id)

		d.retryProposal(ctx, func(ctx context.Context) error {
			if !d.claims(shard, id) {
				return nil
			}

			done, err := d.cfg.Arbiter.Commit(ctx, id, []ShardTally{{Shard: shard, Tally: tally}}, nil, nil)
			if err == nil && !done[0] {
				return errUndecided
			}

			return err
		})
	})
}

func (d *Driver) claims(shard segue.ShardID, id segue.SessionID) bool {
	is := false
	d.Inspect(shard, func(r *Replica) { is = r.Claims(id) })

	return is
}
