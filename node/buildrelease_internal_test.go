package node

import (
	"runtime/debug"
	"testing"

	"github.com/segue-cluster/segue"
)

func TestBuildRelease(t *testing.T) {
	t.Parallel()

	const pseudo = "1.2.4-0.20261226153000-9ffb9cafef71+dirty"

	for version, want := range map[string]string{"v1.2.3": "1.2.3", "v" + pseudo: pseudo, "(devel)": "0.0.0-devel", "": "0.0.0-devel"} {
		got := releaseOf(&debug.BuildInfo{Main: debug.Module{Version: version}})
		if err := (segue.NodeName{App: "a", Release: got, Host: "h"}).Validate(); got != want || err != nil {
			t.Errorf("the release of module version %q = %q, %v; want %q", version, got, err, want)
		}
	}
}
