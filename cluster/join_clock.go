package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
)

// compareClocks reads the clock of the leader or, on the leader, of another voter. A member loads stored timers as soon
// as it has joined, so it must know by then whether its own clock may be wrong.
func (j *joiner) compareClocks(ctx context.Context, leader segue.NodeID) error {
	if j.cfg.Time.Read().Cluster != 0 {
		return nil
	}

	peers := []segue.NodeID{leader}
	if leader == j.id {
		peers = slices.DeleteFunc(voterIDs(j.raft), func(id segue.NodeID) bool { return id == j.id })
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var asking sync.WaitGroup

	errs := make([]error, len(peers))

	for i, id := range peers {
		asking.Go(func() {
			if _, errs[i] = j.c.statusOf(ctx, id); errs[i] == nil {
				cancel()
			}
		})
	}

	asking.Wait()

	if len(peers) == 0 || slices.Contains(errs, nil) {
		return nil
	}

	if leader == j.id { // drop the code, which concerns the peer but could make enter give up
		return fmt.Errorf("failed to read the clock of another voter: %s", errs[0].Error())
	}

	return errs[0]
}
