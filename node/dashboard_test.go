package node_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A browser that asks a node for nothing in particular gets a page about its cluster.
func TestDashboard(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNodes(t, node.Config{Kinds: []node.Kind{counterKind()}}).Node(0)

		page, err := n.Request(t.Context(), http.MethodGet, n.Addrs().Admin+"/", "", "Authorization", "Bearer "+testcluster.AdminToken)
		if err != nil || page.Status != http.StatusOK {
			t.Fatalf("GET / = %d, %v", page.Status, err)
		}

		for _, want := range []string{">healthy<", "8 owned", n.Name().String()} {
			if !strings.Contains(page.Body, want) {
				t.Errorf("the page does not say %q:\n%s", want, page.Body)
			}
		}
	})
}
