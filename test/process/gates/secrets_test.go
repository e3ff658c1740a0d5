//go:build e2e

package gates_test

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
	"github.com/segue-cluster/segue/test/canary"
)

// Every planted secret but the cookie and the database password contains this word.
const planted = "PLANTED"

// outputs collects everything that an operator, or a reader of a bug report, can see.
type outputs struct {
	t    *testing.T
	c    *canary.Cluster
	seen map[string][]byte
}

// cli runs a command against a node and records its output, whether or not it succeeds.
func (o *outputs) cli(n *canary.Node, args ...string) string {
	cmd := exec.CommandContext(o.t.Context(), "./segue", append([]string{"--addr", n.Addrs.Admin}, args...)...)
	cmd.Dir, cmd.Env = o.c.Dir, []string{"SEGUE_TOKEN=" + o.c.Token, "HOME=" + o.c.Dir}
	out, _ := cmd.CombinedOutput()
	o.seen[fmt.Sprint(len(o.seen), " segue ", args[0], " on ", n.Name)] = out

	return string(out)
}

// commands records the CLI's views and a debug bundle.
func (o *outputs) commands(n *canary.Node) {
	for _, command := range []string{
		"status", "status -o json", "rollout status", "rollout status -o json", "rollout history -o json", "events", "events -o json",
		"members -o json", "doctor", "cookie status",
	} {
		if out := o.cli(n, strings.Fields(command)...); strings.Contains(out, "unknown command") || out == "" {
			o.t.Fatalf("segue %s: %s", command, out)
		}
	}

	file := filepath.Join(o.t.TempDir(), "bundle.tar.gz")
	o.cli(n, "debug", "bundle", file)

	packed, err := os.ReadFile(file)
	must(o.t, err)

	z, err := gzip.NewReader(bytes.NewReader(packed))
	must(o.t, err)

	o.seen[file], err = io.ReadAll(z)
	must(o.t, err)
}

// pages records the raw admin API, the dashboard, the metrics and the probes.
func (o *outputs) pages(n *canary.Node) {
	targets := []string{n.Addrs.Ops + "/metrics", n.Addrs.Ops + "/readyz?verbose"}
	for _, path := range []string{"v1/status", "v1/rollouts", "v1/events", "v1/members", "", "?rollouts", "?rollout=1", "?node=" + url.QueryEscape(n.Name)} {
		targets = append(targets, n.Addrs.Admin+"/"+path)
	}

	for _, target := range targets {
		r, err := fleet.Get(o.t.Context(), http.DefaultClient, "http://"+target, "Authorization", "Bearer "+o.c.Token)
		o.seen[fmt.Sprint(len(o.seen), " ", target)] = r.Body

		if r.Status == 0 || r.Status/100 == 4 {
			o.t.Fatal(err)
		}
	}
}

// files records the log and the data directory of a node.
func (o *outputs) files(n *canary.Node) {
	for _, root := range []string{n.Log, n.DataDir} {
		must(o.t, filepath.WalkDir(root, func(file string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() {
				o.seen[file], err = os.ReadFile(file)
			}

			return err
		}))
	}
}

// check fails if an output contains a secret, or if none shows a mask in place of one.
func (o *outputs) check(others ...string) {
	patterns := []string{planted}
	for _, s := range others {
		patterns = append(patterns, regexp.QuoteMeta(s))
	}

	leak, masked := regexp.MustCompile(strings.Join(patterns, "|")), false

	for name, content := range o.seen {
		masked = masked || bytes.Contains(content, []byte("xxxxx@"))

		if at := leak.FindIndex(content); at != nil {
			o.t.Errorf("%s has a secret: %q", name, content[max(at[0]-100, 0):min(at[1]+40, len(content))])
		}
	}

	if !masked {
		o.t.Error("no output mentions a gate")
	}
}

// A guardedCheck is a health check that requires credentials, and echoes them like a careless proxy.
type guardedCheck struct {
	*httptest.Server

	sick  atomic.Bool
	hooks atomic.Int32 // authorized calls
}

func newGuardedCheck(t *testing.T) *guardedCheck {
	t.Helper()

	g := &guardedCheck{}
	g.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()

		switch {
		case !strings.Contains(password+r.Header.Get("Authorization"), planted), r.URL.Path == "/health" && r.FormValue("token") != planted+"-query":
			w.WriteHeader(http.StatusUnauthorized)
		case strings.HasPrefix(r.URL.Path, "/hook/"):
			g.hooks.Add(1)
			if g.sick.Load() {
				w.WriteHeader(http.StatusBadRequest)
			}
		case g.sick.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		}

		fmt.Fprintln(w, r.URL, password, r.Header.Get("Authorization"))
	}))
	t.Cleanup(g.Close)

	return g
}

// gate returns its URL with a password and a token.
func (g *guardedCheck) gate() string {
	return strings.Replace(g.URL, "//", "//ops:"+planted+"-password@", 1) + "/health?token=" + planted + "-query"
}

func TestNoSecretInAnyOutput(t *testing.T) {
	check := newGuardedCheck(t)

	c := canary.New(t)
	c.Token = planted + "-admin-token"
	write(t, c, "credentials", check.URL+"/by-file bearer "+planted+"-gate-token")
	write(t, c, "hook-token", planted+"-hook-token")

	db := pgtest.Start(t)
	settings := []string{
		"SEGUE_LOG_LEVEL=debug", "SEGUE_GATEWAY_TOKEN=" + planted + "-gateway-token", "SEGUE_GATE_CREDENTIALS_FILE=credentials", "DATABASE_URL=" + db.DSN,
	}
	old := c.Start("1.0.0", settings...)
	o := &outputs{t: t, c: c, seen: map[string][]byte{}}

	// The new release starts its own rollout, with gates and hooks from its settings.
	hook := check.URL + "/hook/" + planted + "-path?key=" + planted + "-query"
	next := c.Start("1.0.1", append(settings, "SEGUE_AUTO_ROLLOUT=true", "SEGUE_ROLLOUT_STAGE_TIME=1h",
		"SEGUE_ROLLOUT_GATES="+check.gate()+","+check.URL+"/by-file", "SEGUE_HOOK_TOKEN_FILE=hook-token", "SEGUE_HOOK_TIMEOUT=3s",
		"SEGUE_HOOK_BEFORE_MOVE="+hook, "SEGUE_HOOK_AFTER_ROLLBACK="+hook)...)

	c.Await(func(ro admin.Rollout) bool {
		return ro.Phase == admin.Gating && verdict(ro) == "pass" && ro.Opinions[1].Verdict == "pass"
	})
	o.commands(old)
	o.pages(next)

	check.sick.Store(true)
	c.Await(func(ro admin.Rollout) bool {
		hooks := ro.Ledger.Hooks

		return ro.Phase == admin.RolledBack && len(hooks) > 0 && hooks[len(hooks)-1].State == admin.HookFailed
	})

	// Refusals quote the gate: a failing one, a misspelled one, a malformed one and an overlong one.
	for _, gate := range []string{
		check.gate(), "htp" + check.gate()[4:], "http://ops:" + planted + "/#@127.0.0.1/", check.gate() + strings.Repeat("z", 500),
	} {
		if out := o.cli(old, "rollout", "start", "--to", "1.0.1", "--gate", gate); !strings.Contains(out, "xxxxx@") {
			t.Errorf("unexpected answer to a bad gate: %s", out)
		}
	}

	// Errors of the database reach logs and probes.
	db.Crash()
	c.Eventually(func() error {
		if log, _ := os.ReadFile(old.Log); !bytes.Contains(log, []byte("connection refused")) || !bytes.Contains(log, []byte(db.Addr)) {
			return errors.New("the node has not logged the outage of the database")
		}

		return nil
	})

	for _, n := range c.Nodes {
		o.commands(n)
		o.pages(n)
	}

	for _, n := range c.Nodes {
		n.Kill()
		o.files(n)
	}

	cookie, err := os.ReadFile(filepath.Join(c.Dir, "cookie"))
	must(t, err)
	o.check(db.Password, strings.TrimSpace(string(cookie)), base64.StdEncoding.EncodeToString([]byte("ops:" + planted + "-password"))[:16])

	if check.hooks.Load() < 2 {
		t.Error("the hooks did not receive their credentials")
	}
}
