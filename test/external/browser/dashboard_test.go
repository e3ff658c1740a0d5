//go:build browser

package browser_test

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/test/canary"
)

var screenshots = flag.String("screenshots", "", "write PNGs of the dashboard's pages to this directory")

// recordErrors collects script errors and violations of the content security policy.
const recordErrors = `window.problems = [];
for (const type of ["error", "unhandledrejection", "securitypolicyviolation"]) addEventListener(type, () => problems.push(type), true);`

// shows waits until the text of an element contains a string.
func shows(ctx tab, t *testing.T, selector, want string) {
	t.Helper()

	expect(ctx, t, fmt.Sprintf(`(text => text.includes(%q) ? "" : text || "nothing")([...document.querySelectorAll(%q)].map(e => e.innerText).join())`, want, selector), "")
}

// inspect checks the layout of the current page at a width and saves a screenshot if asked to.
func inspect(ctx tab, t *testing.T, name string, width int64) {
	t.Helper()

	must(t, chromedp.Do(ctx, chromedp.EmulateViewport(width, 600)))
	expect(ctx, t, "document.documentElement.scrollWidth <= innerWidth", true)
	expect(ctx, t, "problems.join()", "")

	if *screenshots != "" {
		png, err := chromedp.Run(ctx, chromedp.FullScreenshot(100))
		must(t, err)
		must(t, os.WriteFile(filepath.Join(*screenshots, name+".png"), png, 0o644))
	}

	must(t, chromedp.Do(ctx, chromedp.EmulateViewport(1180, 600)))
}

func follow(ctx tab, t *testing.T, href string) {
	t.Helper()

	link := fmt.Sprintf("document.querySelector('a[href^=%q]')", href)
	expect(ctx, t, link+" !== null", true)
	must(t, chromedp.Do(ctx, script(link+".click()")))
	expect(ctx, t, fmt.Sprintf("location.search.startsWith(%q) && document.readyState", href), "complete")
}

// The dashboard follows a faulty rollout, a good one and the loss of a node without a reload.
func TestDashboard(t *testing.T) {
	health := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer health.Close()

	c := canary.New(t)
	c.Token = "dashboard-test-token"
	first, second := c.Start("1.0.0", "DELAY=1ms"), c.Start("1.0.0", "DELAY=1ms")
	faulty := c.Start("1.0.1", "FAIL_PERCENT=20", "DELAY=5ms")

	ctx, cancel := chromedp.NewContext(startBrowser(t))
	defer cancel()

	// The second node does not lead, so its plots are copies.
	_, err := chromedp.Call(ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: recordErrors})
	must(t, err)
	must(t, chromedp.Do(ctx, chromedp.EmulateViewport(1180, 600), chromedp.Navigate("http://any:"+c.Token+"@"+second.Addrs.Admin)))
	shows(ctx, t, "#rollout", "none yet")

	start := func(to string, gates ...string) {
		c.Eventually(func() error {
			_, err := first.Admin.StartRollout(t.Context(), admin.StartRequest{
				To: to, Stages: []int{10, 50, 100}, StageMS: time.Hour.Milliseconds(), BakeMS: admin.DefaultBake.Milliseconds(), Gates: gates, Actor: "deploy",
			})

			return err
		})
	}

	start("1.0.1", "errors")
	shows(ctx, t, "#rollout", "rolled back")
	shows(ctx, t, "#comparison", "Yes, a gate failed")
	shows(ctx, t, "#verdict", "segue rollout accept 1")
	shows(ctx, t, "#entries tbody:first-of-type", "failed\taccount.")
	shows(ctx, t, "figure:has(.bad) p", "account.")
	expect(ctx, t, `getComputedStyle(document.querySelector("#entries tbody")).backgroundColor === "rgba(0, 0, 0, 0)"`, false)
	inspect(ctx, t, "failed", 1180)
	inspect(ctx, t, "failed-phone", 380)
	faulty.Kill()

	settings := []string{"DELAY=1ms", "SEGUE_HOOK_BEFORE_MOVE=" + health.URL + "/migrate"}
	c.Start("1.0.2", settings...)
	doomed := c.Start("1.0.2", settings...)

	start("1.0.2", "errors", "latency=8x", health.URL+"/healthz?token=s3cret")

	for stage, samples := range []int{5, 14} {
		expect(ctx, t, fmt.Sprintf(`document.querySelector("path.new")?.getAttribute("d").split("L").length > %d`, samples), true)
		shows(ctx, t, "#comparison", "Is 1.0.2 worse than 1.0.0?\nNo, all gates pass")

		if stage == 0 {
			_, err = first.Admin.ResumeRollout(t.Context(), 0, admin.ResumeRequest{})
			must(t, err)
		}
	}

	// Each of the four plots draws both releases inside its frame.
	expect(ctx, t, `[...document.querySelectorAll("figure path")].map(p => p.getBBox()).filter(b => b.width > 50 && b.y >= 0 && b.y + b.height <= 100.1).length`, 8)
	shows(ctx, t, "#gates", "token=xxxxx")
	shows(ctx, t, "#hooks + table", "succeeded\tbefore move")
	inspect(ctx, t, "overview", 1180)
	inspect(ctx, t, "phone", 380)

	follow(ctx, t, "?rollouts")
	shows(ctx, t, "tbody", "1: 1.0.0 → 1.0.1")
	inspect(ctx, t, "rollouts", 1180)
	follow(ctx, t, "?rollout=1")
	shows(ctx, t, "#verdict", "on the new release")

	_, err = chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "dark"}},
	})
	must(t, err)
	inspect(ctx, t, "rollout", 1180)

	follow(ctx, t, "?kinds")
	inspect(ctx, t, "kinds", 1180)
	follow(ctx, t, "?kind=account")
	shows(ctx, t, "tbody", "v2\tchanged")
	inspect(ctx, t, "kind", 1180)
	follow(ctx, t, "?node=bank_1.0.2%40node-5")
	shows(ctx, t, "#load + dl", "Memory now")
	inspect(ctx, t, "node", 1180)

	// Without its mirrors, a dead node loses its state.
	_, err = first.Admin.ResumeRollout(t.Context(), 0, admin.ResumeRequest{})
	must(t, err)
	c.Await(func(ro admin.Rollout) bool { return ro.Phase == admin.Baking })
	_, err = first.Admin.FinalizeRollout(t.Context(), 0)
	must(t, err)
	c.Await(func(ro admin.Rollout) bool { return ro.Phase == admin.Completed })
	doomed.Kill()
	shows(ctx, t, ".losses", doomed.Name+" died")
	must(t, chromedp.Do(ctx, script(`document.querySelector("nav a").click()`)))
	shows(ctx, t, "#rollout", "completed")
	shows(ctx, t, ".losses", doomed.Name+" died")
	inspect(ctx, t, "loss", 1180)

	second.Kill()
	shows(ctx, t, "#link", "Connection lost")
}
