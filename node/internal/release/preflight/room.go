package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const mebibyte = 1 << 20

// CheckRoom refuses the automatic rollout of this node's release if that adds mirrors or an embedded store, for which its nodes lack
// the memory or the disk. This node stands for all of its release, which will have as many nodes as replicas.
func (pf *Checker) CheckRoom(ctx context.Context, replicas int) error {
	var (
		self   ownership.Member
		source string
	)

	pf.Cluster.Table(func(t *ownership.Table) {
		self = t.Members[pf.Cluster.ID()]
		source = rights.Read(t).Source(self.Release)
	})

	from, to := pf.Peers.SplitByRelease(self.Release)
	from = slices.DeleteFunc(from, func(m ownership.Member) bool { return m.Release != source })
	replicas = max(replicas, len(to))

	addsStore := self.Storage == ownership.StorageLocal &&
		!slices.ContainsFunc(from, func(m ownership.Member) bool { return m.Storage != ownership.StorageNone })
	addsMirrors := replicas > 1 && mirrors(pf.Catalogs.OptionsOf(self.Release)) && !mirrors(pf.Catalogs.OptionsOf(source))

	if !addsStore && !addsMirrors {
		return nil
	}

	own, _ := pf.ServeHeadroom(ctx, nil) // it never fails
	share := stateOf(pf.reachableHeadrooms(ctx, from), own) / uint64(replicas)

	if addsMirrors {
		share *= 2
	}

	if own.Free > 0 && share > own.Free {
		return errNoRoom("memory", share, own.Free)
	}

	if free, total := pf.DiskSpace(); addsStore && total > 0 && share > uint64(free) {
		return errNoRoom("disk", share, uint64(free))
	}

	return nil
}

// mirrors reports whether a release mirrors any of its kinds.
func mirrors(kinds map[string]kind.Options) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(kinds)), kind.Options.Mirrored)
}

// reachableHeadrooms leaves out the members that do not answer, so that a release that is down cannot block its fix.
func (pf *Checker) reachableHeadrooms(ctx context.Context, members []ownership.Member) []*HeadroomResponse {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	answers, _ := peer.All(ctx, members, func(ctx context.Context, _ int, m ownership.Member) (*HeadroomResponse, error) {
		if a, err := OpHeadroom.Ask(ctx, pf.Peers, m.Node, &HeadroomRequest{}); err == nil {
			return a, nil
		}

		return &HeadroomResponse{}, nil
	})

	return answers
}

// stateOf estimates the bytes of all state, as what its owners use beyond a node without any.
func stateOf(owners []*HeadroomResponse, empty *HeadroomResponse) (bytes uint64) {
	for _, a := range owners {
		bytes += a.Used - min(a.Used, empty.Used)
	}

	return bytes
}

func errNoRoom(resource string, need, free uint64) error {
	return fmt.Errorf("to protect the state, each new node needs about %d MiB of %s, but this one has %d MiB free: give the nodes more, "+
		"start them with --volatile, or go ahead with segue rollout start: %w", need/mebibyte, resource, free/mebibyte, segue.ErrRefused)
}
