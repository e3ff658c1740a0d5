package cluster

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/recovery"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// StoredName returns the name of the cluster that a data directory belongs to, or "" if it
// belongs to none yet. Like [New], it creates a missing directory and fails on one that is in use.
func StoredName(dataDir string, logger *slog.Logger) (string, error) {
	store, err := consensus.OpenStore(dataDir, logger)
	if err != nil {
		return "", fmt.Errorf("data directory %s: %w", dataDir, err)
	}

	m := fsm.New(fsm.Hooks{})
	if err := errors.Join(store.Replay(m, logger), store.Close()); err != nil {
		return "", fmt.Errorf("data directory %s: %w", dataDir, err)
	}

	return m.Table().Cluster, nil
}

// A Recovery restores a cluster from the data directory of a stopped node, after the permanent loss of a majority of voters.
type Recovery = recovery.Directory

// OpenRecovery reads a data directory and changes nothing. The caller must close the result.
func OpenRecovery(dir string, logger *slog.Logger) (*Recovery, error) {
	return recovery.Open(dir, logger)
}
