//go:build e2e

package docs_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const (
	devPages   = 4
	devServing = " is serving\n"
	devFailed  = " keeps running; waiting for an edit\n"
)

// TestDev edits a service outside the checkout while "segue dev" runs it under writes.
func TestDev(t *testing.T) {
	t.Parallel()

	d := newDevSession(t)
	d.start()
	d.wantGuards()

	stopWriting := d.keepWriting()

	d.edit(`"hello"`, `"welcome"`)
	d.await(devServing)
	d.wantGreeting("welcome")

	d.edit("p.Visits++", "p.Visits+++")
	d.await("syntax error", devFailed)

	d.edit("p.Visits+++", "p.Visits++", "// startup", `panic("no start")`)
	d.await("panic: no start", "exit status 2", devFailed)

	d.edit(`panic("no start")`, "// startup", "Title  string", "",
		`"page", 1)`, `"page", 1, schema.Validate(func(page) error { return fmt.Errorf("bad page") }))`)
	d.await("bad page", devFailed)

	d.edit(`, schema.Validate(func(page) error { return fmt.Errorf("bad page") })`, "", `"welcome"`, `"hi"`,
		"Visits int32", "Visits int64; Tags []string", "Number int64", "Number int64; Note string",
		"From string", "From, Agent string", "Text string", "Urgent bool", "Greeting    string", "Greeting, Extra string")
	d.await("page: dropped Title\n", "page: added Log[].Note\n", "page: converted Visits from int32 to int64\n",
		"page: added Tags\n", "page.remind: dropped Text\n", devServing)
	d.wantGreeting("hi")
	stopWriting()

	d.interrupt()
	d.edit("; Tags []string", "; Owner string", "; Note string", "")
	d.start("page: dropped Log[].Note\n", "page: dropped Tags\n")
	d.visitAll()

	// A declared step still applies, and the state also survives a kill.
	d.process.Kill()
	d.edit(`"page", 1)`, `"page", 2, schema.Lens(1, "Rename.", schema.Rename("Log", "History")))`, "Log    section", "History section",
		"p.Log.Set", "p.History.Set", "p.Log.All", "p.History.All")
	d.start()
	d.visitAll()
	d.wantVersionedCall()
	d.interrupt()

	out, err := fleet.Output(t.Context(), fleet.Command{Args: []string{filepath.Join(d.dir, ".segue", "service")}, Env: d.env})
	if err == nil || !strings.Contains(err.Error(), "runs only under it") {
		t.Errorf("a development build outside segue dev: %q, %v", out, err)
	}
}

// A devSession is a module with the service of testdata/dev.
type devSession struct {
	t                       *testing.T
	fleet                   *fleettest.Fleet
	cli, dir, http, gateway string
	admin                   string
	env                     []string
	client                  *http.Client // keeps no idle connection, which a replaced build would close

	process *fleet.Process
	starts  int
	read    int // bytes of the process's log that were matched
	visits  [devPages]atomic.Int64
}

func newDevSession(t *testing.T) *devSession {
	t.Helper()

	d := &devSession{t: t, fleet: fleettest.New(t), dir: t.TempDir(), http: fleettest.Addr(t), gateway: fleettest.Addr(t)}
	d.client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	d.cli = filepath.Join(fleettest.Build(t, "./cmd/segue"), "segue")
	d.admin = fleettest.Addr(t)
	d.env = []string{"GOWORK=off", "HTTP_ADDR=" + d.http, "SEGUE_GATEWAY=" + d.gateway, "SEGUE_ADMIN=" + d.admin}

	const module = "github.com/segue-cluster/segue"

	d.write("go.mod", strings.Replace(read(t, "go.mod"), module, "example.com/pages", 1)+
		fmt.Sprintf("require %s v0.0.0\nreplace %[1]s => %q\n", module, fleettest.Root(t)))
	d.write("token", "s3cret")
	d.write("go.sum", read(t, "go.sum"))
	d.write("main.go", read(t, "test/process/docs/testdata/dev/main.go"))

	return d
}

func (d *devSession) write(name, text string) {
	d.t.Helper()

	path := filepath.Join(d.dir, name)
	fleettest.Must(d.t, errors.Join(os.WriteFile(path+"~", []byte(text), 0o600), os.Rename(path+"~", path)))
}

// edit applies pairs of old and new text in one save.
func (d *devSession) edit(pairs ...string) {
	d.t.Helper()

	text := read(d.t, filepath.Join(d.dir, "main.go"))

	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(text, pairs[i]) {
			d.t.Fatalf("main.go lacks %q", pairs[i])
		}

		text = strings.Replace(text, pairs[i], pairs[i+1], 1)
	}

	d.write("main.go", text)
}

func (d *devSession) start(messages ...string) {
	d.t.Helper()

	d.starts++
	d.process, d.read = d.fleet.Start(fmt.Sprint("dev-", d.starts), fleet.Command{Args: []string{d.cli, "dev", "--", "--admin-token-file", filepath.Join(d.dir, "token")}, Dir: d.dir, Env: d.env}), 0
	d.await(append(messages, devServing)...)
}

// wantGuards requires that the gateway refuses a foreign host name, and the admin API a missing token.
func (d *devSession) wantGuards() {
	d.t.Helper()

	for addr, want := range map[string]int{d.gateway: http.StatusForbidden, d.admin: http.StatusUnauthorized} {
		req, _ := http.NewRequestWithContext(d.t.Context(), http.MethodGet, "http://"+addr+"/v1/openapi.json", nil)
		req.Host = "other.test"

		resp, err := d.client.Do(req)
		fleettest.Must(d.t, err)
		resp.Body.Close()

		if resp.StatusCode != want {
			d.t.Errorf("%s answers with status %d, want %d", addr, resp.StatusCode, want)
		}
	}
}

// await waits for the outcome of a build, and requires messages in this order, of which the last ends the output.
func (d *devSession) await(messages ...string) {
	d.t.Helper()

	var rest string

	fleettest.Until(d.t, fleet.Poller{Timeout: 5 * time.Minute, Interval: 50 * time.Millisecond}, "the build has an outcome", func() error {
		rest = d.process.Log()[d.read:]
		if d.process.Running() && !strings.Contains(rest, devServing) && !strings.Contains(rest, "waiting for an edit\n") {
			return errors.New("no outcome")
		}

		return nil
	})

	d.read += len(rest)
	d.t.Log(rest)

	if strings.Contains(rest, "warning:") {
		d.t.Fatal("segue dev printed a warning")
	}

	for _, want := range messages {
		var found bool
		_, rest, found = strings.Cut(rest, want)
		if !found {
			d.t.Fatalf("the output lacks %q, or has it too early", want)
		}
	}
}

func (d *devSession) interrupt() {
	d.t.Helper()

	fleettest.Must(d.t, d.process.Signal(os.Interrupt))
	fleettest.Must(d.t, d.process.Wait(fleettest.Context(d.t, fleettest.Timeout), 0))
}

// visit makes one write and checks that the page has exactly the acknowledged ones.
func (d *devSession) visit(c *http.Client, page int) error {
	r, err := fleet.Post(d.t.Context(), c, fmt.Sprintf("http://%s/pages/%d", d.http, page), "")
	if err != nil {
		return err
	}

	if want := fmt.Sprintf(" %d %[1]d", d.visits[page].Add(1)); !strings.HasSuffix(strings.TrimSpace(string(r.Body)), want) {
		return fmt.Errorf("page %d answered %q, want the counts%s", page, r.Body, want)
	}

	return nil
}

func (d *devSession) visitAll() {
	d.t.Helper()

	for page := range devPages {
		fleettest.Must(d.t, d.visit(d.client, page))
	}
}

// keepWriting visits every page until stop is called. No request may fail.
func (d *devSession) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(d.t.Context())

	var writers sync.WaitGroup

	for page := range devPages {
		writers.Go(func() {
			c := &http.Client{Transport: &http.Transport{DisableKeepAlives: page%2 == 0}}
			defer c.CloseIdleConnections()

			for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				if err := d.visit(c, page); err != nil {
					d.t.Error(err)

					return
				}
			}
		})
	}

	stop = func() {
		cancel()
		writers.Wait()
	}
	d.t.Cleanup(stop)

	return stop
}

func (d *devSession) wantGreeting(want string) {
	d.t.Helper()

	r, err := fleet.Post(d.t.Context(), d.client, "http://"+d.gateway+"/v1/call/page/other/visit", "{}")
	if err != nil || !strings.Contains(string(r.Body), `"Greeting":"`+want+`"`) {
		d.t.Fatalf("the gateway answered %q, %v; want the greeting %q", r.Body, err, want)
	}
}

// wantVersionedCall checks that version 1, which the source declares, means the edited message and reply.
func (d *devSession) wantVersionedCall() {
	d.t.Helper()

	r, err := fleet.Post(d.t.Context(), d.client, "http://"+d.gateway+"/v1/call/page/other/visit", `{"Agent":"test"}`,
		"Segue-Message-Version", "1", "Segue-Reply-Version", "1")
	if err != nil || !strings.Contains(string(r.Body), `"Extra"`) {
		d.t.Fatalf("the gateway answered %q, %v; want a reply with Extra", r.Body, err)
	}
}
