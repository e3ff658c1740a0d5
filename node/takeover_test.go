package node_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	freeports "github.com/segue-cluster/segue/internal/testkit/ports"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// freePort returns an unused address.
func freePort(t *testing.T) string {
	t.Helper()

	addrs, err := freeports.Free(1)
	if err != nil {
		t.Fatal(err)
	}

	return addrs[0]
}

// A second node with the same settings joins the first one, takes its HTTP
// ports when it can serve, and gives them back when it ends.
func TestTakeover(t *testing.T) {
	t.Parallel()

	c := newLoopbackNodes(t)

	dir := t.TempDir()
	cfg := node.Config{
		CookieFile: c.CookieFile(), Join: []string{}, Takeover: filepath.Join(dir, "sock"), Bind: freePort(t), Data: freePort(t),
		Ops: "127.0.0.1:0", Gateway: "127.0.0.1:0", Admin: "unix://" + filepath.Join(dir, "admin"), Kinds: []node.Kind{counterKind()},
	}

	// answers returns the release that answers at the ports of both.
	answers := func(n *testcluster.Node) string {
		_, text := n.Probe(c.ctx, "/metrics")
		_, text, _ = strings.Cut(text, "segue_node_info{")
		_, text, _ = strings.Cut(text, `release="`)
		release, _, _ := strings.Cut(text, `"`)

		return release
	}

	old := c.Start(cfg)

	cfg.Release = "1.0.1"
	next := c.Launch(cfg)
	c.Await("the new node takes over", func() bool { return answers(old) == "1.0.1" })

	if was, is := old.Addrs(), next.Addrs(); is.Ops != was.Ops || is.Gateway != was.Gateway || is.Admin != was.Admin || is.Gossip == was.Gossip {
		t.Errorf("the new node has %+v, the old one %+v: want the same HTTP ports and another one for gossip", is, was)
	}

	c.MustStop(next)

	if status, text := old.Probe(c.ctx, "/readyz"); status != http.StatusOK {
		t.Errorf("after the new node ended, the old one answers %d, %s", status, text)
	}

	if got := answers(old); got != "1.0.0" {
		t.Errorf("after the new node ended, release %q answers, want 1.0.0", got)
	}

	cfg.Release = "1.0.2"

	late, err := node.New(local(cfg))
	if err != nil {
		t.Fatal(err)
	}

	c.MustStop(old)

	says(t, late.Run(c.ctx), "exited before this node joined", "restart this node")
}
