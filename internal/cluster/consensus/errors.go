package consensus

import (
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
)

// The errors of a data directory.
var (
	// ErrDamaged is returned, and reported as fatal, when the directory is corrupt. The node
	// must not keep its ID: move the directory aside and join as a new node.
	ErrDamaged = errors.New("the data directory is damaged")

	// ErrInUse is returned by [OpenStore] while another process has the
	// directory open. Stop the other process or use another directory.
	ErrInUse = errors.New("the data directory is in use by another process")

	// ErrRetired is returned by [OpenStore] for the directory of a node that has permanently
	// left its cluster. Use another directory.
	ErrRetired = errors.New("the data directory belongs to a node that has permanently left its cluster")

	// ErrDisk is reported as fatal when a write or an fsync failed. Exit; the
	// directory may be opened again by a new process.
	ErrDisk = errors.New("failed to write to the data directory")

	// ErrStalled is reported as fatal when an operation took longer than [StallLimit], or [LongStallLimit] on a
	// running node. Exit; the directory may be opened again by a new process.
	ErrStalled = errors.New("the data directory's disk is stalled")
)

var (
	errNotFound = errors.New("not found") // Raft recognizes a missing key by this text
	errClosed   = errors.New("the store is closed")
)

// A NotLeaderError rejects an operation that requires the leader. It matches [segue.ErrRetry]
// if the leader is known, and [segue.ErrNoLeader] otherwise.
type NotLeaderError struct {
	Leader segue.NodeID // a hint; zero if unknown
}

// Error formats e on one line.
func (e *NotLeaderError) Error() string {
	if e.Leader.IsZero() {
		return "this node is not the leader, and no leader is known"
	}

	return fmt.Sprintf("this node is not the leader; node %s is", e.Leader)
}

// Unwrap returns the underlying condition.
func (e *NotLeaderError) Unwrap() error {
	if e.Leader.IsZero() {
		return segue.ErrNoLeader
	}

	return segue.ErrRetry
}

// damaged returns an [ErrDamaged] whose message includes the remedy.
func damaged(path, format string, args ...any) error {
	return fmt.Errorf("%s: %s: %w; move the directory aside and restart to join under a new ID",
		path, fmt.Sprintf(format, args...), ErrDamaged)
}
