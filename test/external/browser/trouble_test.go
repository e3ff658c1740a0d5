//go:build browser

package browser_test

import (
	"context"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/dashboard"
	"github.com/segue-cluster/segue/internal/dashboard/stats"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

// unmetered is an example cluster without measurements.
type unmetered struct {
	*apitest.Backend
	dashboard.Meter
}

func (unmetered) Trend(segue.Revision) stats.Trend     { return stats.Trend{} }
func (unmetered) Census(context.Context) []stats.Count { return nil }

// Markup in keys and panic messages stays text, and a lost quorum heads the page.
func TestFaultsOnTheDashboard(t *testing.T) {
	b := apitest.New(apitest.Example(time.Now()))
	b.Edit(apitest.AddFaults)

	srv := httptest.NewServer(httpapi.Admin(b, httpapi.Options{Pages: dashboard.Pages(unmetered{Backend: b}, nil)}))
	t.Cleanup(srv.Close)

	ctx, cancel := chromedp.NewContext(startBrowser(t))
	defer cancel()

	_, err := chromedp.Call(ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: recordErrors})
	must(t, err)
	must(t, chromedp.Do(ctx, chromedp.Navigate(srv.URL)))

	for _, want := range []string{"<img src=x onerror=alert(1)>", "</td><script>", "/app/main.go:17"} {
		shows(ctx, t, ".faults", want)
	}

	expect(ctx, t, `document.querySelectorAll(".faults img, .faults script").length`, 0)
	inspect(ctx, t, "faults-phone", 380)

	b.Edit(func(c *apitest.Cluster) {
		c.Status.Leader = ""
		c.Status.Health = admin.Unavailable
		c.Status.VotersHealthy = 1
	})
	shows(ctx, t, "main > :first-child", "segue raft recover")
	inspect(ctx, t, "faults", 1180)
}
