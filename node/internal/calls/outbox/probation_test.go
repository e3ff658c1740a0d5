package outbox_test

import (
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/calls/outbox"
)

func TestRepeatedSuspectsAreReportedAtOnce(t *testing.T) {
	t.Parallel()

	probation := outbox.NewProbation(nil, nil, nil)
	probation.Suspect(segue.Address{Kind: "cart", Key: "a"}, 2)

	if got := probation.Stalled(t.Context(), time.Hour); !strings.HasPrefix(got, "1 process is not served") {
		t.Errorf("Stalled() = %q, want the waiting process", got)
	}
}
