//go:build e2e

package passing_test

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const itemRoute = "GET /items/{id}"

// visit sends a user's requests for an item, a missing path and a live query, and one that middleware refuses with each status.
// The gates judge the outcomes.
func visit(ctx context.Context, addr string, user int, refusals []int) {
	paths := []string{fmt.Sprint("/items/", user), fmt.Sprint("/admin", user, ".php")}
	for _, status := range refusals {
		paths = append(paths, fmt.Sprint("/items/", user, "?refuse=", status))
	}

	for _, path := range paths {
		r, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, http.NoBody)
		r.Header = headerOf(user)

		if resp, err := client.Do(r); err == nil {
			io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
	}

	socket, _, err := websocket.Dial(ctx, "ws://"+addr+"/live/socket", &websocket.DialOptions{HTTPHeader: headerOf(user)})
	if err != nil {
		return
	}
	defer socket.CloseNow()

	socket.Read(ctx) // the greeting
	socket.Write(ctx, websocket.MessageText, fmt.Appendf(nil, `{"op":"watch","id":1,"kind":"counter","key":"%d","name":"get","message":{}}`, user))

	if _, text, _ := socket.Read(ctx); string(text) == "1\n" { // the acknowledgement precedes the answer
		socket.Read(ctx)
	}
}

// deployWebsite replaces one program by another while users visit it, and returns the ended rollout as each node reports it.
func deployWebsite(t *testing.T, programs [2]string, refusals []int, env ...string) (reports [2]admin.Rollout) {
	t.Helper()

	f, addr := fleettest.New(t), fleettest.Addr(t)
	old, next := f.NewNode("old"), f.NewNode("new")

	visitAll := func() {
		var visits sync.WaitGroup

		for user := range users {
			visits.Go(func() { visit(fleettest.Context(t, fleettest.Timeout), addr, user, refusals) })
			time.Sleep(10 * time.Millisecond)
		}

		visits.Wait()
	}

	fleettest.Must(t, old.Start(fleet.Command{
		Args: []string{programs[0], "--production", "--durability", "async", "--data-dir", t.TempDir(), "--shards", "8"},
		Env:  []string{"ROLE=website", "RELEASE=" + oldRelease, "HTTP_ADDR=" + addr},
	}))
	fleettest.Eventually(t, "the old node is ready", func() error { return old.Probe(t.Context(), "/readyz") })

	for range 4 {
		visitAll()
	}

	fleettest.Must(t, next.Start(fleet.Command{
		Args: []string{
			programs[1], "--production", "--durability", "async", "--data-dir", t.TempDir(), "--join", old.Addrs.Gossip,
			"--rollout-stages", "50,100", "--rollout-stage-time", "8s", "--rollout-bake", "8s",
		},
		Env: append(env, "ROLE=website", "RELEASE="+newRelease, "HTTP_ADDR="+fleettest.Addr(t)),
	}))

	for i, n := range []*fleet.Node{old, next} {
		fleettest.Eventually(t, "the rollout ends", func() (err error) {
			visitAll()

			reports[i], err = n.Admin.Rollout(t.Context(), 1)
			if err == nil && !reports[i].Phase.Ended() {
				err = fmt.Errorf("it is %s: %+v", reports[i].Phase, reports[i].Opinions)
			}

			return err
		})
	}

	return reports
}

func TestGatesBesidePrevious(t *testing.T) {
	t.Parallel()

	for direction, programs := range map[string][2]string{"upgrade": {released(t), current(t)}, "downgrade": {current(t), released(t)}} {
		for name, tt := range map[string]struct {
			refusals []int
			env, why string
		}{
			"good":                   {refusals: []int{401, 401, 429}},
			"good and shedding load": {refusals: []int{503}},
			"failing":                {refusals: []int{401}, env: "STATUS=500", why: "status 500"},
			"rejecting":              {refusals: []int{401}, env: "STATUS=401", why: "status 401"},
			"failing middleware":     {refusals: []int{401}, env: "REFUSE=500", why: "status 500"},
			"rejecting middleware":   {env: "REFUSE=401", why: "rejected"},
		} {
			t.Run(direction+"/"+name, func(t *testing.T) {
				t.Parallel()

				for _, ro := range deployWebsite(t, programs, tt.refusals, strings.Fields(tt.env)...) {
					if (ro.Phase == admin.Completed) != (tt.why == "") || !strings.Contains(ro.Message, tt.why) {
						t.Fatalf("the rollout is %s (%s), want the reason %q; routes: %+v", ro.Phase, ro.Message, tt.why, ro.Measurements.Routes)
					}

					if tt.why == "" {
						checkItems(t, ro.Measurements.Routes, tt.refusals)
					}
				}
			})
		}
	}
}

// checkItems requires that no count of the other version was taken for another. Each visit asks for the item once, and once
// more for each refusal.
func checkItems(t *testing.T, routes []admin.RouteComparison, refusals []int) {
	t.Helper()

	i := slices.IndexFunc(routes, func(r admin.RouteComparison) bool { return r.Pattern == itemRoute })
	if i < 0 {
		t.Fatalf("the routes are %+v", routes)
	}

	var failed, rejected float64 // the expected shares

	for _, status := range refusals {
		if status >= http.StatusInternalServerError {
			failed += 1 / float64(1+len(refusals))
		} else {
			rejected += 1 / float64(1+len(refusals))
		}
	}

	for _, s := range []admin.RouteStats{routes[i].Old, routes[i].New} {
		near := func(count uint64, share float64) bool {
			return math.Abs(float64(count)/float64(s.Requests)-share) <= share/10
		}

		if !near(s.Failed, failed) || !near(s.Rejected, rejected) || s.Unusual > 0 || s.P90MS < 30 {
			t.Errorf("got %+v, want the shares %.2f failed and %.2f rejected, and successes of at least 30 ms", routes[i], failed, rejected)
		}
	}
}
