package recovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// lostDialTimeout limits the attempt to connect to a node that is supposed to be lost.
const lostDialTimeout = 2 * time.Second

// A Directory restores a cluster after the permanent loss of a majority of voters. It rewrites
// the data directory of a stopped node, which becomes the only voter of the next generation.
// Running nodes follow it and keep their state, unless their log is more recent.
// [Subsystem.Recover] does the same on a running node.
type Directory struct {
	// Table is the ownership table in the directory. It must not be modified.
	Table *ownership.Table
	// Node is the directory's node. Voters lists all voters, including that one.
	Node   segue.NodeID
	Voters []segue.NodeID
	// Last is the position of the directory's last log entry. Recover the survivor with the
	// highest term, then the highest index.
	Last consensus.Position

	store *consensus.Store
	raft  *consensus.Recovery
	past  fsm.Metadata
}

// Open reads a data directory and changes nothing. The caller must call
// Close.
func Open(dir string, logger *slog.Logger) (*Directory, error) {
	if !consensus.Exists(dir) { // openStore would create it
		return nil, fmt.Errorf("data directory %s contains no node data: %w", dir, segue.ErrRefused)
	}

	store, err := local.OpenStore(&local.Config{DataDir: dir, Logger: logger})
	if err != nil {
		return nil, err
	}

	r, err := readRecovery(store.Identity().Node, func(m consensus.Machine) (*consensus.Recovery, error) {
		return consensus.Recover(store, m, logger)
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("data directory %s: %w", dir, err), store.Close())
	}

	r.store = store

	return r, nil
}

// readRecovery builds the table that results from a node's whole log.
func readRecovery(node segue.NodeID, replay func(consensus.Machine) (*consensus.Recovery, error)) (*Directory, error) {
	m := fsm.New(fsm.Hooks{})

	found, err := replay(m)

	switch {
	case err != nil:
		return nil, err
	case m.Err() != nil:
		return nil, fmt.Errorf("this release cannot apply the log: %w", m.Err())
	case !m.Table().Formed():
		return nil, fmt.Errorf("the cluster was never formed: %w", segue.ErrRefused)
	}

	r := &Directory{Table: m.Table(), Node: node, Last: found.Last, raft: found, past: m.Image().Metadata}

	for _, s := range found.Servers {
		if s.Voter {
			r.Voters = append(r.Voters, s.ID)
		}
	}

	return r, nil
}

// Name returns the name of a node, or its ID if it never joined.
func (r *Directory) Name(id segue.NodeID) string {
	if m, ok := r.Table.Members[id]; ok {
		return m.Name
	}

	return id.String()
}

// nodes returns the members and the voters that never became members.
func (r *Directory) nodes() []segue.NodeID {
	ids := local.SortedIDs(r.Table.Members)

	for _, id := range r.Voters {
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}

	return ids
}

// Find returns the IDs of nodes that are given by name or ID. A name stands for every
// member that has it. The error for an unknown node matches [segue.ErrNotFound].
func (r *Directory) Find(refs []string) ([]segue.NodeID, error) {
	var ids []segue.NodeID

	for _, ref := range refs {
		ref = strings.TrimSpace(ref)
		found := false

		for _, id := range r.nodes() {
			if r.Name(id) != ref && id.String() != ref {
				continue
			}

			found = true
			if !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}

		if !found {
			return nil, fmt.Errorf("no member has the name or ID %q: %w", ref, segue.ErrNotFound)
		}
	}

	return ids, nil
}

// Close releases the directory.
func (r *Directory) Close() error { return r.store.Close() }

// Answers reports whether a node's last known address accepts connections, possibly from
// another program.
func (r *Directory) Answers(ctx context.Context, id segue.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, lostDialTimeout)
	defer cancel()

	conn, err := new(net.Dialer).DialContext(ctx, "tcp", r.Table.Members[id].Addrs.Data)
	if err != nil {
		return false
	}

	_ = conn.Close()

	return true
}

// Needed returns an error that matches [segue.ErrRefused] if the cluster still has a quorum
// without the lost voters.
func (r *Directory) Needed(lost []segue.NodeID) error {
	left := slices.DeleteFunc(slices.Clone(r.Voters), func(id segue.NodeID) bool { return slices.Contains(lost, id) })

	switch n := len(r.Voters); {
	case slices.Contains(lost, r.Node):
		return fmt.Errorf("node %s owns this data directory, so it cannot be listed as lost: %w", r.Node, segue.ErrBadRequest)
	case len(left) > n/2:
		return fmt.Errorf("%d of %d voters remain, which is a majority: start them instead, and no data is lost: %w",
			len(left), n, segue.ErrRefused)
	}

	return nil
}

// behind reports whether the other voters form a majority, and so may have committed entries that this directory
// lacks. Such an entry may record a shard's first process, so the recovered cluster must not assume that any shard
// was never used.
func (r *Directory) behind() bool {
	others := len(r.Voters)
	if slices.Contains(r.Voters, r.Node) {
		others--
	}

	return others > len(r.Voters)/2
}

// Write starts the next generation without the lost nodes. If one of them is in fact running
// and reaches others, there are two clusters, and processes with two owners, until it learns
// of the new generation.
func (r *Directory) Write(lost []segue.NodeID) error {
	if err := r.Needed(lost); err != nil {
		return err
	}

	others, image := r.next(lost)

	if err := r.raft.Write(others, image); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}

	if err := r.store.SetCluster(image.Table.ID, image.Table.Generation); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}

	r.Table = image.Table

	return nil
}

// next returns the first snapshot of the next generation, and the nodes that receive it.
func (r *Directory) next(lost []segue.NodeID) (others []segue.NodeID, image fsm.Image) {
	t := r.Table.Clone()
	t.Refound(r.raft.Next(), ownership.Base(r.Last), lost)

	for _, id := range local.SortedIDs(t.Members) {
		if id != r.Node && !t.Members[id].Fenced {
			others = append(others, id)
		}
	}

	p := r.past
	p.Gap = p.Gap || r.behind()

	return others, fsm.Image{Table: t, Metadata: p}
}
