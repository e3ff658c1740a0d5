package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/segue-cluster/segue/node/internal/storage"
)

// takeoverFile names the file in a data directory that records the socket path Config.Takeover. Directories with
// the same recorded path belong to instances of the same service on this machine.
const takeoverFile = "takeover"

// handedOver follows the path in [takeoverFile] once the node has left its cluster. The node's store remains, but has no shard.
const handedOver = "\nhanded over"

var errSiblingHasState = errors.New("start that instance first, and this one takes over from it; " +
	"to begin without its state, move its directory elsewhere")

// guardSiblings fails the start of a node that has no state and no seeds, if a sibling directory holds the state
// of a stopped instance of the same service. The node would otherwise form an empty cluster, or wait for a leader.
func (n *Node) guardSiblings() error {
	if n.cfg.Takeover == "" || n.cfg.DataDir == "" {
		return nil
	}

	own, err := filepath.Abs(n.cfg.DataDir)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}

	if len(n.cfg.Join) > 0 || (!n.cluster.Status().Virgin && holdsState(own)) {
		return n.recordTakeover("")
	}

	entries, _ := os.ReadDir(filepath.Dir(own)) // a parent that cannot be listed shows no siblings

	for _, e := range entries {
		dir := filepath.Join(filepath.Dir(own), e.Name())

		if socket, _ := readTakeover(dir); dir != own && socket == n.cfg.Takeover && holdsState(dir) {
			return fmt.Errorf("%s holds the state of another instance, which is not running; %w", dir, errSiblingHasState)
		}
	}

	return n.recordTakeover("")
}

// recordTakeover writes the [takeoverFile] of a node that has one. The suffix is "" or handedOver.
func (n *Node) recordTakeover(suffix string) error {
	if n.cfg.Takeover == "" || n.cfg.DataDir == "" {
		return nil
	}

	//nolint:gosec // the path comes from the operator, who is trusted
	if err := os.WriteFile(filepath.Join(n.cfg.DataDir, takeoverFile), []byte(n.cfg.Takeover+suffix), 0o600); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}

	return nil
}

// readTakeover returns the socket path that a data directory records, or "", and whether its node has left.
func readTakeover(dir string) (socket string, left bool) {
	content, _ := os.ReadFile(filepath.Join(dir, takeoverFile))

	return strings.CutSuffix(string(content), handedOver)
}

// holdsState reports whether a data directory has a checkpoint, or an embedded store that was not handed over.
func holdsState(dir string) bool {
	entries, _ := os.ReadDir(dir)
	_, left := readTakeover(dir)

	for _, e := range entries {
		numbered, _ := filepath.Match("checkpoint.[0-9]*", e.Name())
		if numbered || e.Name() == "checkpoint" || (e.Name() == storage.StoreFile && !left) {
			return true
		}
	}

	return false
}
