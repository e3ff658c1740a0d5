//go:build browser

package browser_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/node"
)

type (
	tally      struct{ N int64 }
	tallyReply struct{ Total int64 } // version 1 calls it Sum
)

// startGateway runs a node that allows one origin, and returns the URL of its gateway.
func startGateway(t *testing.T, origin string) *url.URL {
	t.Helper()

	cookie := identity.GenerateCookie()
	n, err := node.New(node.Config{
		App: "tally", Release: "1.1.0", Bind: "127.0.0.1:0", Gateway: "127.0.0.1:0", GatewayOrigins: []string{origin}, Cookie: cookie, Shards: 1,
		Volatile: true,
		Kinds: []node.Kind{node.NewKind(schema.MustDefine[tally]("tally", 1),
			node.On("add", func(_ *node.Turn, s *tally, _ struct{}) (tally, error) { s.N++; return *s, nil }),
			node.Query("total", func(_ *node.Turn, s *tally, _ struct{}) (tallyReply, error) { return tallyReply{s.N}, nil },
				node.ReplySteps(schema.Lens(1, "The sum is a total.", schema.Rename("Sum", "Total")))))},
	})
	must(t, err)

	stopped := make(chan error, 1)

	go func() { stopped <- n.Run(t.Context()) }()

	t.Cleanup(func() { <-stopped })

	return &url.URL{Scheme: "http", Host: n.Addrs().Gateway}
}

// The manual's watch function runs on a page of another origin, behind a load balancer that has an outage.
func TestEventSourceReconnects(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/reference/http-api.md")
	must(t, err)

	page := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "<!doctype html><script>%s</script>", regexp.MustCompile("(?s)```js\n(.*?)```").FindSubmatch(manual)[1])
	})
	allowed, other := httptest.NewServer(page), httptest.NewServer(page)
	t.Cleanup(allowed.Close)
	t.Cleanup(other.Close)

	var down atomic.Bool

	proxy := httputil.NewSingleHostReverseProxy(startGateway(t, allowed.URL))
	balancer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			w.Header().Set("Access-Control-Allow-Origin", "*")
			w.WriteHeader(http.StatusServiceUnavailable)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(balancer.Close)

	browser := startBrowser(t)
	open := func(address string) context.Context {
		ctx, cancel := chromedp.NewContext(browser)
		t.Cleanup(cancel)
		must(t, chromedp.Do(ctx, chromedp.Navigate(address), script(fmt.Sprintf(`
			var base = %q, sum = 0, problem = "", added = ""
			var add = id => fetch(base + "add", {method: "POST", headers: {"Segue-Request-Id": id}})
				.then(r => added = r.status + " " + r.headers.has("Segue-Owner"), () => added = "blocked")
			var plain = new EventSource(base + "total")
			watch(base + "total?reply_version=1", answer => sum = answer.Sum, p => problem = p.code)`, balancer.URL+"/v1/call/tally/a/"))))

		return ctx
	}

	ctx := open(allowed.URL)
	expect(ctx, t, "problem", "not_found")
	must(t, chromedp.Do(ctx, script(`void add("1")`)))
	expect(ctx, t, "added", "200 true")
	expect(ctx, t, "sum", 1)

	down.Store(true)
	balancer.CloseClientConnections()
	expect(ctx, t, "plain.readyState == EventSource.CLOSED", true) // it has met the 503 and given up
	down.Store(false)

	stranger := open(other.URL)
	must(t, chromedp.Do(stranger, script(`void add("stranger")`)))
	expect(stranger, t, "added", "blocked")

	must(t, chromedp.Do(ctx, script(`void add("2")`)))
	expect(ctx, t, "sum", 2)
	expect(stranger, t, "sum", 0)
}
