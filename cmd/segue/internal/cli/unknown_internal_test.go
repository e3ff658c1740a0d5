package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
)

func TestResetNeedsEvidenceOfAFault(t *testing.T) {
	t.Parallel()

	for cause, allowed := range map[error]bool{segue.ErrPoisoned: true, segue.ErrMemoryLimit: false, segue.ErrUnknownKind: false} {
		var located atomic.Bool

		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if !located.Swap(true) {
				w.Header().Set("Content-Type", "application/json")
				json.NewEncoder(w).Encode(admin.Place{Process: "cart/1"})

				return
			}

			problem := httpapi.ProblemOf(cause)

			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(problem.Status)
			json.NewEncoder(w).Encode(problem)
		}))
		t.Cleanup(server.Close)

		client, err := admin.NewClient(admin.ClientConfig{Addr: server.URL})
		if err == nil {
			err = needReset(t.Context(), client, []string{"cart/1"})
		}

		if (err == nil) != allowed || (err != nil && !strings.Contains(err.Error(), "may be healthy")) {
			t.Errorf("after %v: %v", cause, err)
		}
	}
}

func TestWaitingShardsAreNotSettled(t *testing.T) {
	t.Parallel()

	if shardsSettled(admin.Status{Shards: admin.ShardCounts{Total: 1, Lost: 1, LostUnsettled: 1}}, nil) == "" {
		t.Error("a moving shard with a loss counts as settled")
	}

	if shardsSettled(admin.Status{Shards: admin.ShardCounts{Total: 2, Owned: 1, Waiting: 1}}, nil) == "" {
		t.Error("a shard that waits for its owner counts as settled")
	}
}
