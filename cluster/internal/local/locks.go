package local

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/segue-cluster/segue/cluster/internal/deathwatch"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/identity"
)

// Locks holds this incarnation's liveness locks: file locks whose release proves its death to peers on the same
// machine. A lock's directory depends on the cookie's keys, and during a cookie rotation a peer may look under the
// old keys or the new. This node therefore has locks for all keys that it ever accepted, and holds them until it
// exits.
type Locks struct {
	Simulated simulatedLocks // nil unless Config.Network provides them

	mu   sync.Mutex // guards the field below
	list map[string]*deathwatch.Lock
}

// simulatedLocks is implemented by a simulated network whose machines keep locks across restarts.
type simulatedLocks interface {
	HoldLock(start uint64)
	LockReleased(start uint64) bool
}

// Held reports whether this node holds a lock, so that peers can confirm its death.
func (l *Locks) Held() bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return len(l.list) > 0
}

// release releases all locks. If certify is set, peers then see this node as confirmed dead.
func (l *Locks) release(certify bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	var errs []error

	for _, lock := range l.list {
		if certify {
			errs = append(errs, lock.Abandon())
		} else {
			errs = append(errs, lock.Close())
		}
	}

	return errors.Join(errs...)
}

// HoldLocks takes the locks of keys that are not held yet.
func (n *Node) HoldLocks(keys []*identity.Keys) error {
	if n.cfg.Network != nil {
		return nil
	}

	n.Locks.mu.Lock()
	defer n.Locks.mu.Unlock()

	var errs []error

	for _, dir := range n.lockDirs(keys) {
		if n.Locks.list[dir] != nil {
			continue
		}

		lock, err := deathwatch.Hold(dir, n.ID, n.Start)
		if err != nil {
			errs = append(errs, fmt.Errorf("lock: %w", err))

			continue
		}

		if n.Locks.list == nil {
			n.Locks.list = map[string]*deathwatch.Lock{}
		}

		n.Locks.list[dir] = lock
	}

	return errors.Join(errs...)
}

// lockDirs returns the directories in which nodes with these keys hold their locks.
func (n *Node) lockDirs(keys []*identity.Keys) []string {
	var dirs []string

	for _, k := range keys {
		dirs = append(dirs, deathwatch.DefaultDir(k.Cluster(), k.ID()))

		if n.cfg.SharedDir != "" {
			dirs = append(dirs, deathwatch.Dir(n.cfg.SharedDir, k.Cluster(), k.ID()))
		}
	}

	return dirs
}

// IsDead reports whether a node's liveness lock proves its death. The lock's directory depends on the cookie, so
// it checks the directories of every cookie that this node accepts.
func (n *Node) IsDead(ctx context.Context, m *request.NodeBody) bool {
	if n.Locks.Simulated != nil {
		return n.Locks.Simulated.LockReleased(m.Start)
	}

	for _, dir := range n.lockDirs(n.Identity.Keys()) {
		dead, err := deathwatch.Certify(dir, m.Node, m.Start)
		if err != nil {
			n.cfg.Logger.DebugContext(ctx, "failed to check a peer's liveness lock", "node", m.Node, "err", err)
		}

		if dead {
			return true
		}
	}

	return false
}
