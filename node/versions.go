package node

import (
	"github.com/segue-cluster/segue/node/internal/major"
	"github.com/segue-cluster/segue/node/internal/rewrite"
)

// assembleVersions connects the components that handle major versions, and that rewrite stored processes whose
// schema version is outdated.
func (n *Node) assembleVersions() {
	consent := &major.Consent{Cluster: n.cluster, Release: n.cfg.Release}
	n.host.Images.Consent, n.preflight.Consent = consent, consent

	n.rewriter = rewrite.Service{
		Cluster: n.cluster, Host: n.host, Lifecycle: &n.lifecycle, Peers: &n.peers, Router: &n.router, Consent: consent, Log: n.log,
	}
	n.rewriter.Init()
	n.host.Register(n.rewriter.Command())
	n.api.Rewriter = &n.rewriter
}
