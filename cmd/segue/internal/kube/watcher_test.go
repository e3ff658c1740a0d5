package kube_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/cmd/segue/internal/kube"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

// Members of a pod's JSON object.
const (
	ready    = `"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}`
	unready  = `"status": {"phase": "Running"}`
	evicted  = `"status": {"phase": "Failed"}`
	tooLarge = `"status": {"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "message": "Insufficient memory"}]}`
	notFound = `"status": {"phase": "Pending", "containerStatuses": [{"state": {"waiting": {"reason": "ErrImagePull", "message": "not found"}}}]}`
	stopping = `"metadata": {"deletionTimestamp": "2026-01-01T00:06:00Z"}, ` + ready
	silent   = `"metadata": {"deletionTimestamp": "2025-12-31T23:00:00Z"}, ` + unready
)

func crashed(restarts int) string {
	return fmt.Sprintf(`"status": {"phase": "Running", "containerStatuses": [{"restartCount": %d, "state": {"waiting":
		{"reason": "CrashLoopBackOff"}}, "lastState": {"terminated": {"reason": "Error", "exitCode": 2}}}]}`, restarts)
}

// A cluster has a Deployment of one replica, whose ReplicaSets are "old" and "new".
type cluster struct {
	unobserved, rolledBack, available bool
	old, new                          string // a pod of each ReplicaSet, "" for none
	check                             httpapi.Check
	forwarding                        error
	elapsed                           time.Duration
}

func (c *cluster) Output(_ context.Context, args ...string) ([]byte, error) {
	number := map[bool]int{true: 1}

	switch {
	case args[0] == "logs":
		return []byte("panic: no currency\n"), nil
	case args[2] == "deployment/shop":
		return fmt.Appendf(nil, `{"metadata": {"uid": "shop", "generation": %d}, "spec": {"replicas": 1},
			"status": {"observedGeneration": 2, "replicas": 1, "updatedReplicas": 1, "availableReplicas": %d}}`,
			2+number[c.unobserved], number[c.available]), nil
	}

	const set = `{"metadata": {"uid": %q, "ownerReferences": [{"uid": "shop"}], "annotations": {"deployment.kubernetes.io/revision": "%d"}}}`

	items := []string{fmt.Sprintf(set, "old", 9+2*number[c.rolledBack]), fmt.Sprintf(set, "new", 10)}

	for owner, pod := range map[string]string{"old": c.old, "new": c.new, "unrelated": unready} {
		if pod != "" {
			items = append(items, fmt.Sprintf(`{"metadata": {"name": %q, "ownerReferences": [{"uid": %[1]q}]}, %s}`, owner, pod))
		}
	}

	return []byte(`{"items": [` + strings.Join(items, ",") + `]}`), nil
}

func (c *cluster) Forward(_ context.Context, pod string, _ int, use func(addr string)) error {
	if c.forwarding == nil {
		use(pod)
	}

	return c.forwarding
}

func (c *cluster) Ready() []httpapi.Check { return []httpapi.Check{{Name: "placed"}, c.check} }

func (*cluster) Live() []httpapi.Check            { return nil }
func (*cluster) Started() []httpapi.Check         { return nil }
func (*cluster) Admitted() []httpapi.Check        { return nil }
func (*cluster) ReadyForHandoff() []httpapi.Check { return nil }

func (c *cluster) watcher() *kube.Watcher {
	return &kube.Watcher{
		Cluster: c, Name: "shop",
		Now: func() time.Time { return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(c.elapsed) },
		Readiness: func(ctx context.Context, _ string) (string, error) {
			response := httptest.NewRecorder()
			httpapi.Ops(c, nil).ServeHTTP(response, httptest.NewRequestWithContext(ctx, http.MethodGet, "/readyz", nil))

			return response.Body.String(), nil
		},
	}
}

func expect(t *testing.T, w *kube.Watcher, outcome kube.Outcome, text string) {
	t.Helper()

	r, err := w.Poll(t.Context())
	if err != nil || r.Outcome != outcome || !strings.Contains(r.Text+"\n"+r.Log, text) || (r.Text == "") != (outcome == kube.TakenOver) {
		t.Errorf("Poll() = %+v, %v; want outcome %d with %q", r, err, outcome, text)
	}
}

func TestOutcomes(t *testing.T) {
	t.Parallel()

	rejected := httpapi.Check{Name: "compatible", Err: errors.New("gate errors failed")}
	gating := httpapi.Check{Name: "compatible", Err: errors.New("gating at 5%"), Pending: true}
	incomplete := httpapi.Check{Name: "compatible", Err: errors.New(wiretext.CheckIncomplete + ": timeout")}
	alone := httpapi.Check{Name: "joined", Err: errors.New("no seed answers")}

	for name, tt := range map[string]struct {
		cluster cluster
		outcome kube.Outcome
		text    string
	}{
		"taken over":                {cluster{available: true, new: ready}, kube.TakenOver, ""},
		"beside an evicted pod":     {cluster{available: true, new: ready, old: evicted}, kube.TakenOver, ""},
		"beside a dead machine":     {cluster{available: true, new: ready, old: silent}, kube.TakenOver, ""},
		"an old pod hands off":      {cluster{available: true, new: ready, old: stopping}, kube.Pending, "1 old pod remains"},
		"ready for too short":       {cluster{new: ready}, kube.Pending, "1 of 1 new pods"},
		"an earlier success":        {cluster{unobserved: true, available: true, new: ready}, kube.Pending, "not acted"},
		"an earlier rejection":      {cluster{unobserved: true, new: unready, check: rejected}, kube.Pending, "not acted"},
		"a rejected predecessor":    {cluster{old: unready, check: rejected}, kube.Pending, "0 of 1 new pods"},
		"rollback from a rejection": {cluster{rolledBack: true, old: ready, new: unready, check: rejected}, kube.Pending, "1 old pod"},
		"rejected":                  {cluster{old: ready, new: unready, check: rejected}, kube.Rejected, "gate errors failed"},
		"gating":                    {cluster{old: ready, new: unready, check: gating}, kube.Pending, "gating at 5%"},
		"no verdict yet":            {cluster{old: ready, new: unready, check: incomplete}, kube.Pending, "cannot check yet"},
		"joining":                   {cluster{new: unready, check: alone}, kube.Pending, "no seed answers"},
		"no rights":                 {cluster{new: unready, forwarding: errors.New("forbidden")}, kube.Pending, "forbidden"},
		"unscheduled":               {cluster{new: tooLarge}, kube.Pending, "Insufficient memory"},
		"crashed twice":             {cluster{new: crashed(1)}, kube.Pending, "exited 2 times"},
		"crash loop":                {cluster{new: crashed(2)}, kube.CannotStart, "code 2 (Error)\npanic: no currency"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			expect(t, tt.cluster.watcher(), tt.outcome, tt.text)
		})
	}
}

func TestOnlyALastingPullErrorFails(t *testing.T) {
	t.Parallel()

	c := &cluster{new: notFound}
	w := c.watcher()
	expect(t, w, kube.Pending, "ErrImagePull: not found")

	c.new, c.elapsed = tooLarge, time.Minute

	expect(t, w, kube.Pending, "not scheduled")

	c.new = notFound

	expect(t, w, kube.Pending, "ErrImagePull: not found")

	c.elapsed += time.Minute

	expect(t, w, kube.CannotStart, "ErrImagePull: not found")
}

func TestALaterDeployIsNoSuccess(t *testing.T) {
	t.Parallel()

	c := &cluster{old: ready, new: tooLarge}
	w := c.watcher()
	expect(t, w, kube.Pending, "not scheduled")

	*c = cluster{rolledBack: true, available: true, old: ready}

	expect(t, w, kube.Superseded, "another deploy")
}
