package cluster

import (
	"errors"
	"fmt"
	"sync"

	"github.com/segue-cluster/segue/cluster/internal/deathwatch"
	"github.com/segue-cluster/segue/internal/cluster/identity"
)

// locks holds this incarnation's liveness locks: file locks whose release proves its death to peers on the same
// machine. A lock's directory depends on the cookie's keys, and during a cookie rotation a peer may look under the
// old keys or the new. This node therefore has locks for all keys that it ever accepted, and holds them until it
// exits.
type locks struct {
	simulated simulatedLocks // nil unless Config.Network provides them

	mu   sync.Mutex // guards the field below
	list map[string]*deathwatch.Lock
}

// simulatedLocks is implemented by a simulated network whose machines keep locks across restarts.
type simulatedLocks interface {
	HoldLock(start uint64)
	LockReleased(start uint64) bool
}

// held reports whether this node holds a lock, so that peers can confirm its death.
func (l *locks) held() bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return len(l.list) > 0
}

// release releases all locks. If certify is set, peers then see this node as confirmed dead.
func (l *locks) release(certify bool) error {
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

// holdLocks takes the locks of keys that are not held yet.
func (c *Cluster) holdLocks(keys []*identity.Keys) error {
	if c.cfg.Network != nil {
		return nil
	}

	c.locks.mu.Lock()
	defer c.locks.mu.Unlock()

	var errs []error

	for _, dir := range c.lockDirs(keys) {
		if c.locks.list[dir] != nil {
			continue
		}

		lock, err := deathwatch.Hold(dir, c.id, c.start)
		if err != nil {
			errs = append(errs, fmt.Errorf("lock: %w", err))

			continue
		}

		if c.locks.list == nil {
			c.locks.list = map[string]*deathwatch.Lock{}
		}

		c.locks.list[dir] = lock
	}

	return errors.Join(errs...)
}

// lockDirs returns the directories in which nodes with these keys hold their locks.
func (c *Cluster) lockDirs(keys []*identity.Keys) []string {
	var dirs []string

	for _, k := range keys {
		dirs = append(dirs, deathwatch.DefaultDir(k.Cluster(), k.ID()))

		if c.cfg.SharedDir != "" {
			dirs = append(dirs, deathwatch.Dir(c.cfg.SharedDir, k.Cluster(), k.ID()))
		}
	}

	return dirs
}
