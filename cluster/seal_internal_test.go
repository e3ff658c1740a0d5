package cluster

import (
	"encoding/hex"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/cluster/identity"
)

func sealingCluster(t *testing.T, cookies ...string) *Cluster {
	t.Helper()

	keys := make([]*identity.Keys, len(cookies))

	for i, text := range cookies {
		cookie, _ := identity.ParseCookie(text, identity.RequireStrong)
		keys[i], _ = identity.Derive(cookie, "test")
	}

	ring, err := identity.NewRing(segue.NewNodeID(), keys...)
	if err != nil {
		t.Fatal(err)
	}

	return &Cluster{local: &local.Node{Identity: ring}}
}

func TestSeal(t *testing.T) {
	t.Parallel()

	const cookie = "sc1_aaaqeayeaudaocajbifqydiob4ibceqtcqkrmfyydenbwha5dypu46o5iy"

	next := identity.GenerateCookie()
	own := sealingCluster(t, cookie)
	rotating := sealingCluster(t, next, cookie)
	foreign := sealingCluster(t, next)
	fresh, _ := own.Seal([]byte("secret"), "label")
	stored, _ := hex.DecodeString("e3f79abd6a5d3ca200e2d528c06a22843f34f02436213f30be03fcb276db79f1a39e") // as in existing Raft logs

	for _, ciphertext := range [][]byte{fresh, stored} {
		if got, err := rotating.Unseal(ciphertext, "label"); string(got) != "secret" {
			t.Errorf("Unseal(%x) = %q, %v", ciphertext, got, err)
		}
	}

	if _, err := own.Unseal(fresh, "other"); err == nil {
		t.Error("opened with another label")
	}

	if _, err := foreign.Unseal(fresh, "label"); err == nil {
		t.Error("opened with another key")
	}
}
