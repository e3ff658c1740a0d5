package dashboard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

func TestLostQuorumComesFirst(t *testing.T) {
	t.Parallel()

	c := apitest.Example(time.Now())
	c.Status.Leader = ""
	c.Status.Health = admin.Unavailable
	c.Status.VotersHealthy = 1

	page, _ := get(t, c, "/")
	text := words(t, page)
	first, _, _ := strings.Cut(text, "Overview")

	if !strings.Contains(first, "No quorum 1 of 3 voters") || !strings.Contains(first, "segue raft recover") || strings.Contains(text, "rollout abort") {
		t.Errorf("want the quorum and its remedy first, and no command that needs a leader:\n%s", text)
	}
}
