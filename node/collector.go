package node

import "github.com/prometheus/client_golang/prometheus"

// Collector returns the node's segue_* metrics, for a program's own registry:
//
//	prometheus.MustRegister(n.Collector())
//
// It omits Go runtime and process metrics, and does not need Config.Ops. The collector does not describe its
// metrics in advance (Prometheus calls that "unchecked"), so it cannot be unregistered. To put several nodes on
// one registry, give each a label with [prometheus.WrapRegistererWith].
func (n *Node) Collector() prometheus.Collector { return n.core.Metrics }
