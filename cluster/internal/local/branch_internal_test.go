package local

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/timeline"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestBranchOnTheWire(t *testing.T) {
	t.Parallel()

	spans := timeline.Timeline{{Term: 1, Began: 2, After: 3, Last: 4}}
	wiretest.Message(t, "branch", &branchReport{Timeline: spans, Joined: true, Leased: true, Addr: "h:1"})
}
