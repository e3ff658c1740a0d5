package node

import (
	"fmt"
	"log/slog"

	"go.yaml.in/yaml/v3"

	"github.com/segue-cluster/segue/cluster"
)

// Release 0.1.0 read some settings differently from how they were typed: it did not expand
// "~", and it read the YAML values 007 and 1.10 as the numbers 7 and 1.1. This file keeps what
// was stored under those readings usable.

// A legacyPath is a path setting for which the node uses the path as release 0.1.0 read it, because a file or
// directory exists there.
type legacyPath struct {
	setting, used, intended string
}

func (p legacyPath) warn(log *slog.Logger) {
	log.Warn("using an existing path that release 0.1.0 derived from this setting; stop the node and move it to the intended path",
		"setting", p.setting, "path", p.used, "intended", p.intended)
}

// legacyScalar returns a YAML scalar as release 0.1.0 read it.
func legacyScalar(n *yaml.Node) string {
	var value any
	if n.Decode(&value) != nil {
		return n.Value
	}

	return fmt.Sprint(value)
}

// resolveClusterName keeps the cluster name as release 0.1.0 read it, if the data directory was created under that
// name. The cluster's cryptographic keys are derived from the name, so the node could not reach its peers
// otherwise.
func (n *Node) resolveClusterName() error {
	legacy := n.cfg.legacyCluster
	if legacy == "" {
		return nil
	}

	stored := ""

	if n.cfg.DataDir != "" {
		var err error
		stored, err = cluster.StoredName(n.cfg.DataDir, n.log)
		if err != nil {
			return err
		}
	}

	switch stored {
	case n.cfg.Cluster:
	case legacy:
		n.log.Warn("using the cluster name stored in the data directory; set cluster to it on all nodes",
			"configured", n.cfg.Cluster, "cluster", legacy)
		n.cfg.Cluster = legacy
	default:
		n.log.Warn("release 0.1.0 read this cluster name as a number; "+
			"to join a cluster that it formed, set cluster to the legacy name, otherwise quote the name",
			"cluster", n.cfg.Cluster, "legacy", legacy)
	}

	return nil
}
