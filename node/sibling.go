package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// takeoverFile in a data directory holds Config.Takeover, which identifies the instances of one service on a machine.
const takeoverFile = "takeover"

var errSiblingHasState = errors.New("start that instance first, and this one takes over from it; " +
	"to begin without its state, move its directory elsewhere")

// guardSiblings keeps an instance without state from starting alone while the state of a stopped one
// lies in a directory beside its own. It would form an empty cluster, or wait for a leader.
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
