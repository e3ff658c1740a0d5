package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// takeoverFile names the file in a data directory that records the socket path Config.Takeover. Directories with
// the same recorded path belong to instances of the same service on this machine.
const takeoverFile = "takeover"

var errSiblingHasState = errors.New("start that instance first, and this one takes over from it; " +
	"to begin without its state, move its directory elsewhere")

// guardSiblings fails the start of a node that has no state and no seeds, if a sibling directory holds the state
// of a stopped instance of the same service. The node would otherwise form an empty cluster, or wait for a leader.
func (n *Node) guardSiblings() error {
	if n.cfg.Takeover == "" || n.cfg.DataDir == "" {
		return nil
	}

	own, err := filepath.Abs(n.cfg.DataDir)
	if err == nil {
		err = os.WriteFile(filepath.Join(own, takeoverFile), []byte(n.cfg.Takeover), 0o600)
	}

	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}

	if len(n.cfg.Join) > 0 || (!n.cluster.Status().Virgin && holdsState(own)) {
		return nil
	}

	entries, _ := os.ReadDir(filepath.Dir(own)) // a parent that cannot be listed shows no siblings

	for _, e := range entries {
		dir := filepath.Join(filepath.Dir(own), e.Name())

		socket, err := os.ReadFile(filepath.Join(dir, takeoverFile))
		if err == nil && dir != own && string(socket) == n.cfg.Takeover && holdsState(dir) {
			return fmt.Errorf("%s holds the state of another instance, which is not running; %w", dir, errSiblingHasState)
		}
	}

	return nil
}

// holdsState reports whether a data directory has a checkpoint or an embedded store.
func holdsState(dir string) bool {
	entries, _ := os.ReadDir(dir)

	for _, e := range entries {
		if numbered, _ := filepath.Match("checkpoint.[0-9]*", e.Name()); numbered || e.Name() == "checkpoint" || e.Name() == "store.db" {
			return true
		}
	}

	return false
}
