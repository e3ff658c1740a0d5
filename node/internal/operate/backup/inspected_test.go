package backup_test

import (
	"bytes"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/seguetest"
)

// A rehearsal inspects every process between two turns, as the state check does with a busy one.
func TestInspectedProcessIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 100

		file := timedAccounts(t, count)
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(v1())

		truncated := bytes.NewReader(file[:len(file)-50])
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+n.Addrs().Admin+"/v1/restores", truncated)
		req.Header.Set("Authorization", "Bearer seguetest")

		resp, err := n.HTTPClient().Do(req)
		if err != nil || resp.Body.Close() != nil || keys(t, n) == 0 {
			t.Fatalf("truncated upload = %v, %v; %d processes are staged", resp, err, keys(t, n))
		}

		staged := keys(t, n)

		c.Start(v2())

		if _, err := n.Admin().Rehearse(t.Context(), admin.RehearsalRequest{To: "2.0.0"}, nil); err != nil {
			t.Fatal(err)
		}

		if got := keys(t, n); got != staged {
			t.Errorf("%d processes are staged after a rehearsal, want %d", got, staged)
		}

		mustRestore(t, n, file)
		c.Advance(6 * time.Second)

		for i := range count {
			wantCents(t, n, account(i), 1)
		}
	})
}
