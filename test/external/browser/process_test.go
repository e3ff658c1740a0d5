//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const markup = `"'></pre></title><img src=x onerror=problems.push('ran')><script>problems.push('ran')</script>`

type (
	note struct {
		Text  string
		Words map[string]int
		PIN   string `segue:"mask"`
	}
	write struct{ Text string }
)

func noteKind() node.Kind {
	return node.NewKind(schema.MustDefine[note]("note", 1),
		node.On("write", func(t *node.Turn, n *note, m write) (struct{}, error) {
			*n = note{Text: m.Text, Words: map[string]int{m.Text: 1}, PIN: "s3cret"}

			return struct{}{}, t.After(t.Key(), time.Hour, m)
		}))
}

// search submits the search box and waits for the next page.
func search(ctx tab, t *testing.T, text string) {
	t.Helper()

	must(t, chromedp.Do(ctx, script(fmt.Sprintf(`{const box = document.querySelector("[name=find]"); box.value = %q; box.form.requestSubmit()}`, text))))
	expect(ctx, t, `document.readyState == "complete" ? new URLSearchParams(location.search).get("find") ?? "" : ""`, text)
}

// inert checks that no text has become an element, and inspects the page at two widths.
func inert(ctx tab, t *testing.T, name string) {
	t.Helper()

	expect(ctx, t, `document.querySelectorAll("body img, body script").length`, 0)
	expect(ctx, t, `/s3cret|\u202e/.test(document.title + document.body.innerText)`, false)
	inspect(ctx, t, name, 1180)
	inspect(ctx, t, name+"-phone", 380)
}

// Keys and states appear as text, and each search result leads to its process.
func TestProcessPages(t *testing.T) {
	n := testcluster.NewLoopback(t).Start(node.Config{Shards: 4, Kinds: []node.Kind{noteKind()}})
	keys := []string{markup, "a&process=b#c?d+e%2F/../f", "bill\u202egpj.exe", strings.Repeat("W", 200), "space ", "{{.}} $(id) 日本語"}

	create := func(key string) {
		_, err := node.Call[struct{}](t.Context(), n.Node, "note/"+key, write{key + "\x1b[2J" + markup})
		must(t, err)
	}

	for _, key := range keys {
		create(key)
	}

	ctx := startBrowser(t)
	_, err := chromedp.Call(ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: recordErrors})
	must(t, err)

	home := "http://" + n.Addrs().Admin
	must(t, chromedp.Do(ctx, chromedp.EmulateViewport(1180, 600), chromedp.Navigate(home)))

	for i, key := range keys {
		search(ctx, t, "note")
		expect(ctx, t, `document.querySelectorAll(".found a").length`, len(keys))

		if i == 0 {
			inert(ctx, t, "search")
		}

		must(t, chromedp.Do(ctx, script(fmt.Sprintf(
			`[...document.querySelectorAll(".found a")].find(a => new URL(a.href).searchParams.get("process") == %q).click()`, "note/"+key))))

		shown := strings.ReplaceAll(key, "\u202e", `\u202e`)
		expect(ctx, t, `document.querySelector("#process bdi")?.textContent ?? ""`, "note/"+shown)
		expect(ctx, t, `JSON.parse(document.querySelector("pre").textContent).Text`, key+"\x1b[2J"+markup)
		shows(ctx, t, "pre", "<img src=x")
		shows(ctx, t, "pre", "(masked .PIN)")
		shows(ctx, t, "#timers + table", strings.TrimSpace(shown))
		shows(ctx, t, ".title code", "segue processes get ")
		expect(ctx, t, `/[<$&]/.test(document.querySelector(".title code").textContent)`, false)
		inert(ctx, t, fmt.Sprint("process-", i))
	}

	search(ctx, t, "note/"+markup) // an exact match opens its page
	shows(ctx, t, "#process", markup)
	search(ctx, t, "x"+markup)
	shows(ctx, t, "#found", markup)
	shows(ctx, t, ".found", "No process found")
	inert(ctx, t, "search-empty")

	for i := range 101 {
		create(fmt.Sprint("many", i))
	}

	search(ctx, t, "many")
	expect(ctx, t, `document.querySelectorAll(".found a").length`, 100)
	shows(ctx, t, ".found + p", "There are more")
}
