//go:build browser

package browser_test

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
)

//go:embed testdata/club.js
var clubScript string

type (
	clubPost    struct{ From, Text string }
	clubArchive struct{ Posts []clubPost }
	clubState   struct {
		Posts node.EventLog[clubPost]
		All   []clubPost
	}
)

var (
	clubSchema = schema.MustDefine[clubState]("club", 1)
	posts      = node.DeclareStream[clubPost](clubSchema, "posts")
	post       = node.Declare[clubPost, struct{}](clubSchema, "post")
	archive    = node.DeclareQuery[struct{}, clubArchive](clubSchema, "archive")
)

func clubKind() node.Kind {
	return node.NewKind(clubSchema,
		posts.In(func(c *clubState) *node.EventLog[clubPost] { return &c.Posts }, node.Retention{Count: 1000}),
		archive.On(func(_ *node.Turn, c *clubState, _ struct{}) (clubArchive, error) {
			return clubArchive{slices.Clone(c.All)}, nil
		}),
		post.On(func(t *node.Turn, c *clubState, p clubPost) (struct{}, error) {
			c.All = append(c.All, p)

			return struct{}{}, posts.Append(t, c, p)
		}))
}

// A club is a site with logins, and with one open page. Its room "public" admits everyone, "members" admits those who
// are logged in, and "staff" nobody.
type club struct {
	t       *testing.T
	cluster *testcluster.Cluster
	node    *testcluster.Node
	server  *httptest.Server
	page    tab

	cookie     string      // its name; the clubs of a browser share one host
	sessions   sync.Map    // the member for each valid cookie
	guarded    atomic.Bool // middleware refuses a handshake without a login
	handshakes atomic.Int32
	serving    atomic.Pointer[clubRelease]
}

// A clubRelease gets the new sockets of a club.
type clubRelease struct {
	handler *live.Handler
	stopped context.Context // ends its sockets
	stop    context.CancelFunc
}

func newClub(browser context.Context, t *testing.T) *club {
	t.Helper()

	c := &club{t: t, page: newTab(browser, t), cluster: testcluster.NewLoopback(t), cookie: rand.Text()}
	c.node = c.start("1.0.0")
	c.serve(c.node, c.config())

	mux := http.NewServeMux()
	mux.HandleFunc("/live/", c.serveLive)
	mux.HandleFunc("/login", c.login)
	mux.HandleFunc("/expire", c.expireOthers)
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "<!doctype html><script>%s</script>", clubScript)
	})

	c.server = httptest.NewServer(mux)
	t.Cleanup(c.server.Close)
	c.announce("public", "welcome")
	c.announce("members", "welcome")

	return c
}

func (c *club) start(release string) *testcluster.Node {
	return c.cluster.Start(node.Config{Release: release, Shards: 1, Kinds: []node.Kind{clubKind()}})
}

func (c *club) config() live.Config {
	return live.Config{Authorize: c.authorize, Recheck: 200 * time.Millisecond, Expose: []live.Endpoint{
		live.Stream(posts), live.Query(archive), live.Call(post).Bind(func(a live.Access, p *clubPost) { p.From = a.Member }),
	}}
}

// serve gives the new sockets to a node, and returns the release that had them.
func (c *club) serve(n *testcluster.Node, cfg live.Config) (previous *clubRelease) {
	r := &clubRelease{handler: live.MustNew(n.Node, cfg)}
	r.stopped, r.stop = context.WithCancel(c.t.Context())

	return c.serving.Swap(r)
}

func (c *club) serveLive(w http.ResponseWriter, r *http.Request) {
	if path.Base(r.URL.Path) == "socket" {
		c.handshakes.Add(1)
	}

	if c.guarded.Load() && c.member(r) == "" {
		http.Error(w, "log in", http.StatusUnauthorized)

		return
	}

	release := c.serving.Load()
	release.handler.ServeHTTP(w, r.WithContext(release.stopped))
}

// login replaces the request's session. Without a name, it is a logout. With "keep", the former session lasts until
// [club.expireOthers].
func (c *club) login(w http.ResponseWriter, r *http.Request) {
	if old, err := r.Cookie(c.cookie); err == nil && r.FormValue("keep") == "" {
		c.sessions.Delete(old.Value)
	}

	session := rand.Text()
	c.sessions.Store(session, r.FormValue("name"))
	http.SetCookie(w, &http.Cookie{Name: c.cookie, Value: session, HttpOnly: true})
}

func (c *club) expireOthers(_ http.ResponseWriter, r *http.Request) {
	for session := range c.sessions.Range {
		if own, err := r.Cookie(c.cookie); err != nil || own.Value != session {
			c.sessions.Delete(session)
		}
	}
}

func (c *club) member(r *http.Request) (name string) {
	if cookie, err := r.Cookie(c.cookie); err == nil {
		stored, _ := c.sessions.Load(cookie.Value)
		name, _ = stored.(string)
	}

	return name
}

func (c *club) authorize(r *http.Request, a live.Access) (string, error) {
	switch a.Key {
	case "public":
		return "guest", nil
	case "members":
		return c.member(r), nil
	default:
		return "", errors.New("only for staff")
	}
}

// open loads the page from an address, logs in, and connects.
func (c *club) open(url, name string) {
	c.t.Helper()

	must(c.t, chromedp.Do(c.page, chromedp.Navigate(url)))
	c.await(fmt.Sprintf("await login(%q); await start('/live/segue.js'); return ''", name))
	expect(c.page, c.t, "live.state", "open")
}

func (c *club) run(source string) {
	c.t.Helper()
	must(c.t, chromedp.Do(c.page, script("{"+source+"}; undefined")))
}

// await runs the body of an asynchronous function, and returns its result.
func (c *club) await(body string) string {
	c.t.Helper()
	c.run(`window.result = undefined; (async () => {` + body + `})().then(x => result = String(x), e => result = "threw " + e)`)
	expect(c.page, c.t, "result !== undefined", true)

	result, err := chromedp.Run(c.page, chromedp.Evaluate[string]("result"))
	must(c.t, err)

	return result
}

func (c *club) expectResult(body, want string) {
	c.t.Helper()

	if got := c.await(body); got != want {
		c.t.Fatalf("%s: got %q, want %q", body, got, want)
	}
}

func (c *club) expectList(name string, want ...string) {
	c.t.Helper()
	expect(c.page, c.t, "seen."+name, append([]string{}, want...))
}

func (c *club) announce(key, text string) {
	c.t.Helper()

	_, err := post.Call(c.t.Context(), c.node.Node, key, clubPost{From: "host", Text: text})
	must(c.t, err)
}

// expectHandshakes checks that the page has opened at most a number of sockets.
func (c *club) expectHandshakes(limit int32) {
	c.t.Helper()

	if got := c.handshakes.Load(); got > limit {
		c.t.Errorf("the page opened %d sockets, want at most %d", got, limit)
	}
}

// A clubScenario gets a club whose page is not open yet.
type clubScenario func(c *club)

// An open page survives new logins, slow links and faulty releases. The scenarios mostly wait, so all run at once,
// whatever the limit of parallel tests.
func TestOpenPages(t *testing.T) {
	t.Parallel()

	browser := startBrowser(t)

	var running sync.WaitGroup

	for _, scenarios := range []map[string]clubScenario{loginScenarios(), linkScenarios(), releaseScenarios()} {
		for name, scenario := range scenarios {
			running.Go(func() {
				t.Run(name, func(t *testing.T) { scenario(newClub(browser, t)) })
			})
		}
	}

	running.Wait()
}
