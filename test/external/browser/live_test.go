//go:build browser

package browser_test

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/test/external/traffic/nginx"
)

// startNginx runs the configuration of the guide, and returns its address once a backend answers.
func startNginx(t *testing.T, f *fleettest.Fleet, backends ...string) string {
	t.Helper()

	front, err := nginx.Start(t.Context(), f.Fleet, backends...)
	must(t, err)

	fleettest.Eventually(t, "nginx serves the page", func() error {
		_, err := fleet.Get(t.Context(), http.DefaultClient, "http://"+front.HTTP)

		return err
	})

	return front.HTTP
}

// openRooms opens a tab, and reloads its page until it comes from the release whose events have the given field.
func openRooms(browser context.Context, t *testing.T, addr, field string) tab {
	t.Helper()

	ctx := newTab(browser, t)

	fleettest.Eventually(t, "the page has the field "+field, func() error {
		must(t, chromedp.Do(ctx, chromedp.Navigate("http://"+addr)))

		return chromedp.Do(ctx, script(fmt.Sprintf(`if (seen.field !== %q) throw new Error(seen.field)`, field)))
	})
	must(t, chromedp.Do(ctx, script("start()")))

	return ctx
}

// advance waits for further events in every room.
func advance(t *testing.T, events int, pages ...tab) {
	t.Helper()

	for _, ctx := range pages {
		must(t, chromedp.Do(ctx, script("var before = seen.rooms.map(r => r.events)")))
		expect(ctx, t, fmt.Sprintf("seen.faults.length > 0 || seen.rooms.every((r, i) => r.events >= before[i] + %d)", events), true)
		expect(ctx, t, "seen.faults", []string{})
	}
}

// finish requires one event for each call, and that the member has joined each room and never left.
func finish(ctx tab, t *testing.T) {
	t.Helper()

	must(t, chromedp.Do(ctx, script(`seen.calling = false; var changes = []
		seen.rooms.forEach((_, i) => live.call("room/" + seen.field + i, "changes").then(c => changes.push(c.List.length)))`)))
	expect(ctx, t, "seen.busy === 0 && seen.rooms.every(r => r.events === r.calls)", true)
	expect(ctx, t, "changes", slices.Repeat([]int{1}, 20))
	expect(ctx, t, "seen.faults", []string{})

	summary, err := chromedp.Run(ctx, chromedp.Evaluate[string](`seen.rooms.reduce((n, r) => n + r.calls, 0) + " calls"`))
	must(t, err)
	t.Log(summary)
}

// awaitRedundancy waits until any node can be killed. A healthy status does not imply that: nodes that stop just
// before the others give up their votes, and are promoted some time after their restart.
func awaitRedundancy(t *testing.T, operator *admin.Client) {
	t.Helper()
	fleettest.Eventually(t, "the cluster tolerates the loss of a node", func() error {
		s, err := operator.Status(t.Context())
		if err == nil && (s.Tolerates < 1 || s.Shards.Mirrored < s.Shards.Total) {
			err = fmt.Errorf("%d of %d voters are healthy, and the shards are %+v", s.VotersHealthy, s.Voters, s.Shards)
		}

		return err
	})
}

// Pages behind nginx, each with 20 streams and 20 calls in flight, go through a rollout that changes their types,
// its undo, a restart of all nodes and a kill.
func TestPagesSurviveDeploys(t *testing.T) {
	t.Parallel()

	var (
		ctx, f = t.Context(), fleettest.New(t)
		nodes  []*fleet.Node
		web    []string
	)

	for i := range 5 {
		nodes, web = append(nodes, f.NewNode(fmt.Sprint("n", i))), append(web, fleettest.Addr(t))
	}

	operator := nodes[0].Admin
	launch := func(release string, slots ...int) {
		for _, i := range slots {
			must(t, nodes[i].Start(fleettest.Self([]string{"ROOMS=" + release, "HTTP_ADDR=" + web[i]},
				"--name", nodes[i].Name, "--shards", "4", "--data-dir", filepath.Join(f.Dir, fmt.Sprint("data", i)), "--checkpoint", "--expect", "3",
				"--join", nodes[0].Addrs.Gossip+","+nodes[1].Addrs.Gossip+","+nodes[2].Addrs.Gossip)))
		}
	}
	settle := func(release string, count int) {
		fleettest.Eventually(t, release+" can take shards", func() error { return fleet.Hosting(ctx, operator, release, count) })
		awaitHealthy(t, operator)
	}

	launch("1.0.0", 0, 1, 2)
	settle("1.0.0", 3)

	browser, front := startBrowser(t), startNginx(t, f, web...)
	old := openRooms(browser, t, front, "N")
	advance(t, 2, old)

	launch("1.1.0", 3, 4)
	settle("1.1.0", 2)

	fresh := openRooms(browser, t, front, "Number")
	advance(t, 2, old, fresh)
	complete(t, operator, func() (admin.Rollout, error) { return operator.StartRollout(ctx, admin.StartRequest{To: "1.1.0"}) })

	// Reconnecting takes both pages to nodes of the other release.
	for range nodes {
		for _, page := range []tab{old, fresh} {
			must(t, chromedp.Do(page, script("network.loseReply = true")))
		}

		advance(t, 4, old, fresh)
	}

	complete(t, operator, func() (admin.Rollout, error) { return operator.UndoRollout(ctx, admin.UndoRequest{}) })
	advance(t, 2, old, fresh)
	finish(fresh, t)
	must(t, chromedp.Do(fresh, script("seen.states = []")))
	must(t, fleet.Stop(ctx, nodes[3:]...))
	expect(fresh, t, `seen.states.includes("mismatched")`, true)
	must(t, chromedp.Do(fresh, script("live.close()")))
	settle("1.0.0", 3)

	must(t, fleet.Stop(ctx, nodes[:3]...))
	expect(old, t, "live.state", "reconnecting")
	launch("1.0.0", 0, 1, 2)
	settle("1.0.0", 3)
	advance(t, 2, old)
	awaitRedundancy(t, operator)

	nodes[slices.IndexFunc(nodes[:3], func(n *fleet.Node) bool {
		metrics, _ := fleet.Get(ctx, http.DefaultClient, "http://"+n.Addrs.Ops+"/metrics")

		return strings.Contains(string(metrics.Body), `segue_followers{via="live"} 20`)
	})].Kill()

	advance(t, 2, old)
	advance(t, int(3*roomGrace/time.Second), old) // as long as a member takes to expire
	finish(old, t)
}

// hashedSite serves a page whose modules have other names in each release. The page imports one of them only on demand.
func hashedSite(release string) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<!doctype html><script>var loaded = [], later = () => import("/later-%[1]s.js").catch(e => loaded.push(String(e)))</script>
			<script type="module" src="/first-%[1]s.js"></script><script type="module" src="/second-%[1]s.js"></script>`, release)
	})

	for _, name := range []string{"first", "second", "later"} {
		mux.HandleFunc("GET /"+name+"-"+release+".js", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/javascript")
			fmt.Fprintf(w, "loaded.push(%q)", name+" "+release)
		})
	}

	return mux
}

// During a stage, a page of either release gets its own assets, whichever node nginx chooses.
func TestPagesLoadTheirAssetsDuringAStage(t *testing.T) {
	t.Parallel()

	cluster, web := testcluster.NewLoopback(t), []string{fleettest.Addr(t), fleettest.Addr(t)}
	start := func(release, addr string) {
		cluster.WaitReady(cluster.LaunchWith(
			node.Config{Release: release, Shards: 4, Kinds: []node.Kind{noteKind()}, Rollout: node.RolloutPolicy{Traffic: true}},
			testcluster.NodeOptions{Server: &http.Server{Addr: addr, Handler: hashedSite(release)}}))
	}

	start("1.0.0", web[0])

	browser, front := startBrowser(t), "http://"+startNginx(t, fleettest.New(t), web...)
	old, fresh := newTab(browser, t), newTab(browser, t)
	must(t, chromedp.Do(old, chromedp.Navigate(front)))
	expect(old, t, "loaded", []string{"first 1.0.0", "second 1.0.0"})

	// The stage includes the browser's address.
	start("1.0.1", web[1])
	fleettest.Eventually(t, "the rollout starts", func() error {
		_, err := cluster.Node(0).Admin().StartRollout(t.Context(),
			admin.StartRequest{To: "1.0.1", Stages: []int{99, 100}, StageMS: admin.StageHold, RequestID: "stage"})

		return err
	})

	for _, addr := range web {
		cluster.Await("the node gives the browser to the new release", func() bool {
			page, _ := fleet.Get(t.Context(), http.DefaultClient, "http://"+addr, "X-Forwarded-For", "127.0.0.1")

			return strings.Contains(string(page.Body), "1.0.1")
		})
	}

	must(t, chromedp.Do(fresh, chromedp.Navigate(front)))

	for release, page := range map[string]tab{"1.0.0": old, "1.0.1": fresh} {
		must(t, chromedp.Do(page, script("void later()")))
		expect(page, t, "loaded", []string{"first " + release, "second " + release, "later " + release})
	}
}

// The program of the guide keeps a line private, and its module reports the outcomes of calls.
func TestChat(t *testing.T) {
	t.Parallel()

	const lines = `document.getElementById("lines").textContent.trim().split("\n").map(l => l.split(": ")[1]).filter(l => l !== "joined")`

	f, web := fleettest.New(t), fleettest.Addr(t)
	program := filepath.Join(fleettest.Build(t, "./examples/chat"), "chat")
	must(t, f.NewNode("chat").Start(fleet.Command{Args: []string{program}, Env: []string{"HTTP_ADDR=" + web}}))

	front := "http://" + startNginx(t, f, web)
	ada, bob := newTab(startBrowser(t), t), newTab(startBrowser(t), t)

	for _, ctx := range []tab{ada, bob} {
		must(t, chromedp.Do(ctx, chromedp.Navigate(front)))
		expect(ctx, t, text("state"), "open")
	}

	must(t, chromedp.Do(ada, script(`for ([to.value, text.value] of [["eve", "psst"], ["", "<b>hi"]]) form.requestSubmit()`)))
	expect(ada, t, lines, []string{"psst", "<b>hi"})
	expect(bob, t, lines, []string{"<b>hi"})

	must(t, chromedp.Do(ada, script(`var live, outcomes = [], items = []
		var say = (Text, key = "lobby") => live.call("room/" + key, "say", {Text}).then(() => "ok", e => e.code).then(x => outcomes.push(x))
		void import("/live/segue.js").then(async ({connect}) => {
			live = connect()
			live.follow("room/lobby", "chat", {after: "1-x", onReset: () => items.push("reset")})
			await say("intrusion", "other")
			await say("x".repeat(70000))
			network.offline = network.loseReply = true
			say("unanswered")
		})`)))
	expect(ada, t, `live?.state ?? ""`, "reconnecting")

	// The device sleeps beyond the deduplication window.
	must(t, chromedp.Do(ada, script(`say("unsent"); var now = Date.now; Date.now = () => now() + 180000; network.offline = false`)))
	expect(ada, t, "outcomes", []string{"forbidden", "too_large", "outcome_unknown", "unreachable"})
	expect(ada, t, "items", []string{"reset"})

	want := []string{"<b>hi", "unanswered"}
	for i := range 100 {
		want = append(want, fmt.Sprint(i))
	}

	must(t, chromedp.Do(ada, script(`for (let i = 0; i < 100; i++) void say(String(i))`)))
	expect(bob, t, lines, want)

	// The login changes before a call is resent.
	expect(ada, t, "outcomes.length", 104)
	must(t, chromedp.Do(ada, script(`outcomes = []; network.offline = network.loseReply = true; void say("once")`)))
	expect(ada, t, "live.state", "reconnecting")
	must(t, chromedp.Do(ada, script(`document.cookie = "session=another; path=/live"; network.offline = false; void say("next")`)))
	expect(ada, t, "outcomes", []string{"outcome_unknown", "ok"})
	expect(bob, t, lines, append(want, "once", "next"))
	expect(ada, t, "network.errors", []string{})
}
