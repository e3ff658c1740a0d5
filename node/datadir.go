package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/node/internal/datadir"
)

var errNoDataDir = errors.New("state needs a data directory or a shared store: set --data-dir (Config.DataDir) or Config.Store, " +
	"or accept the loss of all state at a crash with --volatile (Config.Volatile)")

// stateHome returns the directory below which nodes keep their state by default, or "".
func (s *settings) stateHome() string {
	managed, _, _ := strings.Cut(s.stateDirectory, ":") // systemd may list several

	switch {
	case managed != "":
		return managed
	case filepath.IsAbs(s.xdgStateHome):
		return filepath.Join(s.xdgStateHome, "segue")
	case s.home != "":
		return filepath.Join(s.home, ".local", "state", "segue")
	}

	return ""
}

// findsDataDir reports whether [New] looks for a data directory.
func (c Config) findsDataDir() bool { return c.DataDir == "" && c.stateHome != "" && !c.Volatile }

// lacksDataDir reports whether the node will have no data directory. While [LoadConfig] runs, the program may still add one.
func (c Config) lacksDataDir() bool { return c.DataDir == "" && !c.findsDataDir() }

// validDataDir returns an error if a node that protects its state has nowhere to keep it.
func (c Config) validDataDir() error {
	allShared := len(c.Kinds) > 0 && !slices.ContainsFunc(c.Kinds, func(k Kind) bool { return !c.inSharedStore(&k.def) })

	switch {
	case c.Volatile, allShared, !c.lacksDataDir():
		return nil
	case c.production:
		return errors.New("production needs an explicit data-dir: set it to a persistent directory")
	}

	return errNoDataDir
}

// findDataDir sets the data directory of a node that has a default one. A node that needs none goes on if there is none to write to.
func (n *Node) findDataDir() error {
	if !n.cfg.findsDataDir() {
		return nil
	}

	user, err := n.dirUser()
	if err != nil {
		return fmt.Errorf("cookie: %w", err)
	}

	n.dir, err = datadir.Find(filepath.Join(n.cfg.stateHome, n.cfg.Cluster), user)
	if err != nil {
		n.cfg.stateHome = ""

		if invalid := cmp.Or(n.cfg.validDataDir(), n.cfg.validBackups()); invalid != nil {
			return fmt.Errorf("default data directory: %w; %w", err, invalid)
		}

		n.log.Warn("running without a data directory, and so without backups; set --data-dir", "err", err)

		return nil
	}

	n.cfg.DataDir = n.dir.Path
	n.log.Info("using the default data directory; set --data-dir to choose another", "directory", n.dir.Path)

	return nil
}

// dirUser describes the node for the choice of its directory.
func (n *Node) dirUser() (datadir.User, error) {
	user := datadir.User{Host: n.name.Host}

	keys, _, err := n.cfg.cookieKeys()
	for _, key := range keys {
		user.Keys = append(user.Keys, key.ID())
	}

	if err == nil && n.cfg.CookieFile != "" {
		user.CookieFile, err = filepath.Abs(n.cfg.CookieFile)
	}

	return user, err
}

// guardFormation fails the start of a node that would form an empty cluster beside the state in another default directory.
func (n *Node) guardFormation() error {
	if n.dir == nil || n.cfg.Expect == 0 || !n.cluster.Status().Virgin {
		return nil
	}

	return n.dir.MayForm(len(n.cfg.Join) > 0)
}

// occupyDataDir stores the node's release once it has joined, and marks a default directory as the one to resume.
func (n *Node) occupyDataDir(ctx context.Context) {
	if n.core.Lifecycle.Wait(ctx) != nil {
		return
	}

	n.rememberRelease(ctx, n.name.Release)

	if n.dir == nil {
		return
	}

	if err := n.dir.Occupy(); err != nil {
		n.log.WarnContext(ctx, "failed to mark the data directory as in use", "err", err)
	}
}

// releaseDataDir unlocks a default directory. If its node has left the cluster, the next start prefers the others.
func (n *Node) releaseDataDir(left bool) {
	if n.dir == nil {
		return
	}

	var err error
	if left {
		err = n.dir.Vacate()
	}

	if err := errors.Join(err, n.dir.Close()); err != nil {
		n.log.Warn("failed to release the data directory", "err", err)
	}
}
