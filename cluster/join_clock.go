package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue"
)

// compareClocks reads the clock of the leader or, on the leader, of another server. A member loads stored timers as soon
// as it has joined, so it must know by then whether its own clock may be wrong.
func (j *joiner) compareClocks(ctx context.Context, leader segue.NodeID) error {
	if j.cfg.Time.Read().Cluster != 0 {
		return nil
	}

	if leader != j.id {
		_, err := j.c.statusOf(ctx, leader)

		return err
	}

	servers, _, err := j.raft.Servers()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var (
		asking sync.WaitGroup
		read   atomic.Bool
	)

	required := false // a sole voter must be able to start alone

	for _, s := range servers {
		if s.ID == j.id {
			continue
		}

		required = required || s.Voter

		asking.Go(func() {
			if _, err := j.c.statusOf(ctx, s.ID); err == nil {
				read.Store(true)
				cancel()
			}
		})
	}

	asking.Wait()

	if required && !read.Load() {
		return errors.New("failed to compare clocks: no other voter is responding")
	}

	return nil
}
