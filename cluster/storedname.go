package cluster

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/segue-cluster/segue/cluster/internal/fsm"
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
