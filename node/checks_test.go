//go:build scenarios

package node_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// Checks that outlast a request report their progress, continue, and end in their refusal.
func TestLongChecks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const busy = 600 // the scan waits a second for each 32

		token := strings.Repeat("0123456789abcdef", 2)
		begun, free := make(chan string, busy), make(chan struct{})
		defer close(free)

		kinds := []node.Kind{stuckKind(begun, free), draftKind()}
		c := newNodes(t, node.Config{Shards: 8, Kinds: kinds}, node.Config{Release: "1.0.1", Kinds: kinds, AdminToken: token})
		mustCall[sum](t, c.Node(0), "article/heavy", sum{3 << 20})

		calls, cancel := context.WithCancel(t.Context())
		defer cancel()

		for i := range busy {
			go node.Call[sum](calls, c.Node(0).Node, fmt.Sprint("counter/", i), lasting{})

			<-begun
		}

		for _, path := range []string{"/v1/plan", "/v1/rollouts"} {
			began := time.Now()

			r, err := c.Node(1).Request(t.Context(), http.MethodPost, c.Node(1).Addrs().Admin+path, `{"to":"1.0.1"}`,
				"Authorization", "Bearer "+token, "Content-Type", "application/json", "Segue-Progress", "true")
			if took := time.Since(began); err != nil || took > time.Second || !strings.Contains(r.Body, "processes left") {
				t.Errorf("POST %s = %+v, %v after %v, want progress within a second", path, r, err, took)
			}
		}

		operator, req := c.Node(1).Admin(), admin.StartRequest{To: "1.0.1"}
		began := time.Now()

		_, err := operator.StartRollout(t.Context(), req)
		if took := time.Since(began); !errors.Is(err, segue.ErrRetry) || took < 10*time.Second {
			t.Errorf("StartRollout() = %v after %v, want it to wait and then ask for a retry", err, took)
		}

		_, err = operator.StartRollout(t.Context(), req)
		fails(t, err, segue.ErrRefused, "article/heavy", "--accept-pause")
	})
}

// A process that was found to be small is measured again after a write.
func TestChecksNoticeGrowth(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{draftKind()}
		c := newNodes(t, node.Config{Shards: 8, Kinds: kinds}, node.Config{Release: "1.0.1", Kinds: kinds})

		mustCall[sum](t, c.Node(0), "article/1", sum{1})

		if p, err := c.Node(1).Admin().Plan(t.Context(), admin.PlanRequest{To: "1.0.1"}); err != nil || !p.Ready { // marks it as small
			t.Fatalf("Plan() = %+v, %v", p, err)
		}

		mustCall[sum](t, c.Node(0), "article/1", sum{3 << 20})

		_, err := c.Node(1).Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.0.1"})
		fails(t, err, segue.ErrRefused, "article/1", "--accept-pause")
	})
}
