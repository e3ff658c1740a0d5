//go:build browser

package browser_test

import (
	"context"
	_ "embed"
	"fmt"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

//go:embed testdata/network.js
var networkScript string

// A tab is a chromedp context that shows a page.
type tab = context.Context

func startBrowser(t *testing.T) context.Context {
	t.Helper()

	ctx, stop := chromedp.NewExecAllocator(context.Background(), append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.StartTimeout(patience), chromedp.DisableGPU, chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))...)
	t.Cleanup(stop)

	ctx, cancel := chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	must(t, chromedp.Do(ctx))

	return ctx
}

func newTab(browser context.Context, t *testing.T) tab {
	t.Helper()

	ctx, cancel := chromedp.NewContext(browser)
	t.Cleanup(cancel)

	_, err := chromedp.Call(ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: networkScript})
	must(t, err)

	return ctx
}

func openTab(browser context.Context, t *testing.T, addr, zone string) tab {
	t.Helper()

	ctx := newTab(browser, t)
	_, err := chromedp.Call(ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: zone})
	must(t, err)
	must(t, chromedp.Do(ctx, chromedp.EmulateViewport(1180, 750), chromedp.Navigate("http://"+addr)))
	expect(ctx, t, text("connection"), "Live")

	return ctx
}

// expect waits until a JavaScript expression has a value.
func expect[T any](ctx tab, t *testing.T, expression string, want T) {
	t.Helper()

	fleettest.Eventually(t, "the page is as expected", func() error {
		got, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression))
		if diff := cmp.Diff(want, got); err == nil && diff != "" {
			err = fmt.Errorf("%s (-want +got):\n%s", expression, diff)
		}

		return err
	})
}

func text(id string) string { return fmt.Sprintf("document.getElementById(%q).textContent", id) }

func script(source string) chromedp.Action[chromedp.Void] {
	return chromedp.Evaluate[chromedp.Void](source)
}

// submit fills in the form and waits for the page's answer.
func submit(ctx tab, t *testing.T, bidder, amount, want string) {
	t.Helper()

	must(t, chromedp.Do(ctx, script("document.forms.offer.reset()"),
		chromedp.SendKeys(chromedp.CSS("#bidder"), bidder), chromedp.SendKeys(chromedp.CSS("#amount"), amount),
		chromedp.Click(chromedp.CSS("#place"))))
	expect(ctx, t, text("result"), want)
}
