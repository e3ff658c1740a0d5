//go:build e2e

package routers_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// rollsBack requires that the errors gate stops the second handler, for a reason that matches a pattern.
func rollsBack(t *testing.T, old, next http.Handler, reason string, visit func(addr, client string)) {
	t.Helper()

	cluster, addrs := testcluster.NewLoopback(t), []string{fleettest.Addr(t), fleettest.Addr(t)}
	get := node.Query("get", func(*node.Turn, *struct{ N int }, struct{}) (struct{}, error) { return struct{}{}, nil })

	for i, handler := range []http.Handler{old, next} {
		server := &http.Server{Addr: addrs[i], Handler: handler, Protocols: &http.Protocols{}}
		server.Protocols.SetHTTP1(true)
		server.Protocols.SetUnencryptedHTTP2(true)

		cluster.WaitReady(cluster.LaunchWith(node.Config{
			Release: fmt.Sprint("1.0.", i), Shards: 2, Rollout: node.RolloutPolicy{Traffic: true},
			Kinds: []node.Kind{node.NewKind(schema.MustDefine[struct{ N int }]("counter", 1), get)},
		}, testcluster.NodeOptions{Server: server}))
	}

	visitAll := func() {
		for client := range 20 {
			visit(addrs[0], fmt.Sprint("192.0.2.", client))
		}
	}

	visitAll()
	cluster.Eventually(func() error {
		_, err := cluster.Node(0).Admin().StartRollout(t.Context(), admin.StartRequest{
			To: "1.0.1", Stages: []int{50, 100}, StageMS: 10_000, BakeMS: time.Hour.Milliseconds(), Gates: []string{"errors"}, RequestID: "once",
		})

		return err
	})

	poller := fleet.Poller{Timeout: 3 * time.Minute, Interval: time.Second}
	fleettest.Must(t, poller.Until(t.Context(), "the release is rolled back for "+reason, func(ctx context.Context) error {
		visitAll()

		ro, err := cluster.Node(0).Admin().Rollout(ctx, 1)
		if err == nil && (ro.Phase != admin.RolledBack || !regexp.MustCompile(reason).MatchString(ro.Message)) {
			return fmt.Errorf("it is %s (%s) with %+v", ro.Phase, ro.Message, ro.Measurements)
		}

		return err
	}))
}
