package joinleave

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// maxClockWitnesses limits the peers whose clocks a restarted sole voter reads.
const maxClockWitnesses = 8

// compareClocks reads the clock of the leader or, on the leader, of another server. A member loads stored timers as soon
// as it has joined, so it must know by then whether its own clock may be wrong.
func (j *joiner) compareClocks(ctx context.Context, leader segue.NodeID) error {
	if leader != j.local.ID {
		_, err := j.local.StatusOf(ctx, leader) // also updates [local.Node.DiskAllowance] for the next attempt

		return err
	}

	if j.cfg.Time.Read().Cluster != 0 {
		return nil
	}

	servers, _, err := j.raft.Servers()
	if err != nil {
		return err
	}

	if !slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.Voter && s.ID != j.local.ID }) {
		j.readWitnesses(ctx) // a sole voter must be able to start alone

		return nil
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var (
		asking sync.WaitGroup
		read   atomic.Bool
	)

	for _, s := range servers {
		if s.ID == j.local.ID {
			continue
		}

		asking.Go(func() {
			if _, err := j.local.StatusOf(ctx, s.ID); err == nil {
				read.Store(true)
				cancel()
			}
		})
	}

	asking.Wait()

	if !read.Load() {
		return errors.New("failed to compare clocks: no other voter is responding")
	}

	return nil
}

// readWitnesses reads the clocks of the peers that are running when a sole voter restarts. The peers need not be
// members: when nodes stop one by one, only the last remains a member, and the others wait for it after they restart.
func (j *joiner) readWitnesses(ctx context.Context) {
	if !j.local.Remembered.Formed() || j.local.ClockPeers.Load() != nil {
		return
	}

	for began := time.Now(); !j.gossip.JoinState().Looked && time.Since(began) < local.AskTimeout; {
		if !clock.Pause(ctx, local.UrgentPause) {
			return
		}
	}

	peers := j.local.ServerIDs()

	for _, m := range j.gossip.Members() {
		if m.Status.Live() && !slices.Contains(peers, m.Node) {
			peers = append(peers, m.Node)
		}
	}

	peers = slices.DeleteFunc(peers, func(id segue.NodeID) bool { return id == j.local.ID })
	read := make([]segue.NodeID, min(len(peers), maxClockWitnesses))

	var asking sync.WaitGroup

	for i := range read {
		asking.Go(func() {
			if _, err := j.local.StatusOf(ctx, peers[i]); err == nil {
				read[i] = peers[i]
			}
		})
	}

	asking.Wait()

	read = slices.DeleteFunc(read, segue.NodeID.IsZero)
	j.local.ClockPeers.Store(&read)
}
