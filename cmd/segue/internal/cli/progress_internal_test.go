package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

func TestProgressEndsInRefusal(t *testing.T) {
	t.Parallel()

	for _, command := range []string{"rollout start --to 2", "rollout undo", "plan --to 2"} {
		var asked atomic.Int32

		a, _, errs := testApp(serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			p := httpapi.ProblemOf(segue.ErrRefused)
			if n := asked.Add(1); n < 3 && r.Header.Get(apiwire.HeaderProgress) == "true" {
				p = httpapi.ProblemOf(fmt.Errorf("%s: step %d: %w", wiretext.WaitingForChecks, n, segue.ErrRetry))
			}

			w.Header().Set("Content-Type", admin.ProblemType)
			w.WriteHeader(p.Status)
			json.NewEncoder(w).Encode(p)
		})))

		got := a.run(t.Context(), strings.Fields(command))
		if text := errs.String(); got != exitRefused || !strings.Contains(text, "step 1\n") || !strings.Contains(text, "step 2\n") {
			t.Errorf("%s exits with %d after %q, want both steps and %d", command, got, text, exitRefused)
		}
	}
}
