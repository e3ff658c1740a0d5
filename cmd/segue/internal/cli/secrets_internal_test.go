//go:build scenarios

package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const secretPIN = "PIN-4711"

type (
	safe struct {
		PIN string `json:"pin" segue:"mask"`
	}
	crackSafe struct{}
	tellSafe  struct{ To string }
)

// safeConfig returns a release whose panics quote a masked field. In 1.0.1 a query panics and a write
// differs, and in 1.0.2 the invariant panics.
func safeConfig(release, webhook string) node.Config {
	state := schema.MustDefine[safe]("safe", 1, schema.Validate(func(s safe) error {
		if release == "1.0.2" && s.PIN != "" {
			panic(s.PIN)
		}

		return nil
	}))

	return node.Config{
		Release: release, Shards: 2, AdminToken: "admin", AdminReadToken: "read", Webhook: webhook, AutoRollout: release == "1.0.2",
		Kinds: []node.Kind{node.NewKind(state, node.Pure(),
			node.On("set", func(_ *node.Turn, s *safe, m safe) (safe, error) {
				s.PIN = m.PIN + release

				return *s, nil
			}),
			node.On("crack", func(_ *node.Turn, s *safe, _ crackSafe) (safe, error) { panic(fmt.Sprintf("parsing\n%q", s.PIN)) },
				node.Retry(node.RetryPolicy{Attempts: 1})),
			node.On("tell", func(t *node.Turn, _ *safe, m tellSafe) (safe, error) { return safe{}, t.Send(m.To, crackSafe{}) }),
			node.Query("check", func(_ *node.Turn, s *safe, _ struct{}) (safe, error) {
				if release == "1.0.1" {
					panic(s.PIN)
				}

				return *s, nil
			}))},
	}
}

// A leakSearch reads every output of a cluster in which panics have quoted a masked field.
type leakSearch struct {
	t        *testing.T
	node     *testcluster.Node
	withheld map[string]bool // the outputs that would have shown one
}

func (s leakSearch) check(output, text string) {
	s.t.Helper()

	if i := strings.Index(text, secretPIN); i >= 0 {
		s.t.Errorf("%s shows the masked value: %s", output, text[max(i-200, 0):i+len(secretPIN)])
	}

	s.withheld[output] = s.withheld[output] || strings.Contains(text, "withheld")
}

func (s leakSearch) get(token, path string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), 30*time.Second)
	defer cancel()

	r, err := s.node.Request(ctx, http.MethodGet, s.node.Addrs().Admin+path, "", "Authorization", "Bearer "+token)
	if err != nil {
		s.t.Fatalf("GET %s: %v", path, err)
	}

	return r.Body
}

// routes reads all pages and GET routes. The commands reach the other routes.
func (s leakSearch) routes(token string) {
	var description struct {
		Paths map[string]json.RawMessage `json:"paths"`
	}

	if err := json.Unmarshal([]byte(s.get(token, "/v1/openapi.json")), &description); err != nil {
		s.t.Fatal(err)
	}

	paths := []string{"/", "/?rollouts", "/?rollout=1", "/?kinds", "/?kind=safe", "/?find=safe", "/?process=safe/0", "/?node=" + s.node.Name().String()}
	fill := strings.NewReplacer("{revision}", "1", "{kind}", "safe", "{key}", "0", "/v1/top", "/v1/top?window_ms=1")

	for path := range description.Paths {
		paths = append(paths, fill.Replace(path))
	}

	for _, path := range paths {
		s.check(token+" "+path, s.get(token, path))
	}
}

// commands runs a command and those below it, with arguments made from its usage line.
func (s leakSearch) commands(token string, cmd *cobra.Command) {
	name := strings.TrimPrefix(cmd.CommandPath(), "segue ")

	local := []string{"bench", "completion", "cookie gen", "demo", "dev", "healthcheck", "keeper", "state docs", "state freeze", "state plan"}
	if slices.Contains(local, name) {
		return
	}

	usage, _, _ := strings.Cut(strings.TrimPrefix(cmd.Use, cmd.Name()), "|")
	lines := map[string][]string{
		"processes": {"safe", "--quarantined"}, "processes call": {"safe/0 check", "safe/2 check"}, "processes reset": {"safe/9"},
		"plan": {"--to 1.0.2"}, "rehearse": {"--to 1.0.1 --values", "--to 1.0.2"}, "rollout start": {"--to 1.0.1 --gate answers"},
		"raft recover": {""}, "top": {"--for 10ms"}, "state capture": {"safe/0"},
		"dead-letters": {"", "--all --kind safe --error panicked"}, "dead-letters retry": {"safe/1 ID", "--all --dry-run", "safe/0 --all --rate 9"},
		"dead-letters discard": {"safe/1 ID", "safe --all --error " + secretPIN},
		"processes patch":      {`safe/0 {}`, `safe/3 {"pin":null} --dry-run`, `safe/3 {"pin":"` + secretPIN + `"}`, `safe/3 {"pin":["` + secretPIN + `"]}`},
	}[name]

	if lines == nil {
		lines = []string{strings.NewReplacer(
			"PROCESS", "safe/0", "KIND/KEY", "safe/8", "SENDER", "safe/1", "REVISION", "1", "SHARD", "0", "CONDITION", "leader",
			"FILE", filepath.Join(s.t.TempDir(), "file"), "...", "", "[", "", "]", "", "(", "",
		).Replace(usage)}
	}

	for _, line := range lines {
		a, out, errs := testApp(map[string]string{"SEGUE_ADDR": s.node.Addrs().Admin, "SEGUE_TOKEN": token})
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
		a.run(ctx, strings.Fields(name+" "+line+" -o json"))
		cancel()
		s.check(token+" "+name, out.String()+errs.String())
	}

	for _, sub := range cmd.Commands() {
		s.commands(token, sub)
	}
}

func TestNoOutputShowsAMaskedValue(t *testing.T) {
	t.Parallel()

	var posts testcluster.Log

	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { io.Copy(&posts, r.Body) }))
	defer webhook.Close()

	c := testcluster.NewLoopback(t)
	n := c.Start(safeConfig("1.0.0", webhook.URL))
	s := leakSearch{t: t, node: n, withheld: map[string]bool{}}
	each := func(handler string, message any) {
		for i := range 20 {
			node.Ask[safe](t.Context(), n.Node, fmt.Sprint("safe/", i), handler, message)
		}
	}

	each("set", safe{secretPIN})
	each("check", struct{}{})

	if err := testcluster.Poison(t.Context(), n.Admin(), "safe/0", "parsing "+secretPIN); err != nil {
		t.Fatal(err)
	}

	node.Call[safe](t.Context(), n.Node, "safe/1", tellSafe{"safe/1"})
	c.Await("there is a dead letter", func() bool { return strings.Contains(s.get("admin", "/v1/dead-letters"), `"id"`) })
	c.Start(safeConfig("1.0.1", webhook.URL))

	_, err := n.Admin().StartRollout(t.Context(), admin.StartRequest{
		To: "1.0.1", Stages: []int{50, 100}, StageMS: time.Hour.Milliseconds(), Gates: []string{"errors"},
	})
	if err != nil {
		t.Fatal(err)
	}

	c.Await("the rollback is reported", func() bool {
		each("check", struct{}{})

		return posts.Has("panicked") && strings.Contains(s.get("admin", "/v1/rollouts/1"), `"rolled_back"`)
	})

	rejected := c.Launch(safeConfig("1.0.2", webhook.URL))
	c.Await("the third release is held back", func() bool {
		_, text := rejected.Probe(t.Context(), "/readyz")
		s.check("probe", text)

		return strings.Contains(text, "panic")
	})

	for _, token := range []string{"read", "admin"} {
		s.routes(token)

		for text, found := range map[string]bool{"panicked": token == "admin", secretPIN: false} {
			if strings.Contains(s.get(token, "/v1/dead-letters?error="+text), `"id"`) != found {
				t.Errorf("%s: a search of dead letters for %s: found = %v", token, text, !found)
			}
		}

		for _, cmd := range newRoot(newApp()).Commands() {
			s.commands(token, cmd)
		}
	}

	s.check("webhook", posts.String())

	for _, output := range []string{"probe", "webhook", "read /v1/events", "read /?rollout=1", "read dead-letters", "admin trouble", "admin rehearse"} {
		if !s.withheld[output] {
			t.Errorf("%s had no text to withhold", output)
		}
	}
}
