//go:build scenarios

package node_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// A release that fails where the former one does not goes back by itself after its first
// stage. One that does as well goes on, until a check says no in its bake.
func TestGates(t *testing.T) {
	t.Parallel()

	faulty := node.NewKind(schema.MustDefine[counter]("counter", 1),
		node.On("add", func(_ *node.Turn, c *counter, m add) (sum, error) {
			c.N += m.By
			if c.N%2 == 0 {
				return sum{}, errors.New("a new fault")
			}

			return sum(*c), nil
		}),
		node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum(*c), nil }),
	)
	kinds := []node.Kind{counterKind()}
	c := newLoopbackNodes(t, node.Config{Kinds: kinds, Shards: 32}, node.Config{Kinds: kinds, Release: "1.0.2"},
		node.Config{Kinds: []node.Kind{faulty}, Release: "1.0.1"})
	first := c.Node(0)
	operator := first.Admin()

	var sick atomic.Bool

	health := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if sick.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer health.Close()

	c.repeat(4, time.Millisecond, func(i int) { _ = increment(c.ctx, first, counterOf(i%26)) })

	roll := func(to string, until admin.Phase) admin.Rollout {
		t.Helper()

		r := c.begin(operator, admin.StartRequest{
			To: to, Stages: []int{50, 100}, StageMS: 1, BakeMS: time.Hour.Milliseconds(), Gates: []string{"errors", "latency=1024x", health.URL},
		})

		return c.awaitPhase(operator, r, until)
	}

	if r := roll("1.0.1", admin.RolledBack); r.Stage != 1 || r.Aborted || !strings.HasPrefix(r.Message, "errors: ") {
		t.Errorf("the faulty release: %+v", r)
	}

	r := roll("1.0.2", admin.Baking)

	// A node that does not lead reports the gate results.
	c.awaitRollout(c.Node(1).Admin(), r, func(now admin.Rollout) bool {
		return len(now.Opinions) == 3 && now.Opinions[0].Verdict == "pass" && now.Opinions[2].Why == health.URL+" succeeds"
	})

	sick.Store(true)

	c.awaitRollout(operator, r, func(now admin.Rollout) bool {
		return now.Phase == admin.RolledBack && strings.Contains(now.Message, "returned 503")
	})
}
