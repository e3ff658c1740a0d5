package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type jar struct {
	Coins int    `json:"coins"`
	Label string `json:"label"`
}

func jarConfig() node.Config {
	return node.Config{Name: "shelf", Shards: 2, Kinds: []node.Kind{node.NewKind(schema.MustDefine[jar]("jar", 1),
		node.On("add", func(_ *node.Turn, j *jar, m jar) (jar, error) {
			j.Coins, j.Label = j.Coins+m.Coins, j.Label+m.Label

			return *j, nil
		}))}}
}

// A console runs commands against a real node.
type console struct {
	t    *testing.T
	node *testcluster.Node
}

// run requires an exit code and parts of the output. It returns the standard output.
func (c console) run(code int, args []string, parts ...string) string {
	c.t.Helper()

	a, out, errs := testApp(map[string]string{"SEGUE_ADDR": c.node.Addrs().Admin})
	got := a.run(c.t.Context(), args)
	text := out.String() + errs.String()

	if got != code || strings.ContainsAny(text, "\x1b\u009b") {
		c.t.Fatalf("segue %q exits with %d, want %d and no terminal escapes: %q", args, got, code, text)
	}

	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), part) {
			c.t.Errorf("segue %q lacks %q:\n%s", args, part, text)
		}
	}

	return out.String()
}

func (c console) file(content string) string {
	c.t.Helper()

	path := filepath.Join(c.t.TempDir(), "state.json")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		c.t.Fatal(err)
	}

	return path
}

func TestRepairCommands(t *testing.T) {
	t.Parallel()

	c := console{t, testcluster.NewLoopback(t).Start(jarConfig())}
	processes := func(line string, more ...string) []string { return append(strings.Fields("processes "+line), more...) }

	for range 2 {
		c.run(0, processes(`call jar/a add {"coins":5,"label":"\u001b[2J\u009b"} --request-id once`), `"coins": 5`)
	}

	c.run(2, processes("call jar/a add {"), "invalid JSON")
	c.run(0, processes("get jar/a"), "condition live", "schema version 1", `"coins": 5`)

	saved := c.run(0, processes("get jar/a -o json"))
	edit := func(coins string) string { return c.file(strings.Replace(saved, `"coins": 5`, coins, 1)) }

	c.run(2, processes("put jar/a", edit(`"coins": "many"`)), ".coins")
	c.run(2, processes("put jar/a", edit(`"coin": 7`)), "coin")
	c.run(2, processes("put jar/a", c.file(`{"coins": 7}`)), "want the output of")
	c.run(0, processes("put jar/a --dry-run", edit(`"coins": 7`)), "- .coins: 5 + .coins: 7 would replace the state of jar/a (1 change)")
	c.run(0, processes("get jar/a"), `"coins": 5`)
	c.run(0, processes("put jar/a", edit(`"coins": 7`)), "replaced the state of jar/a (1 change)")
	c.run(3, processes("put jar/a", edit(`"coins": 8`)), "has changed since it was read")
	c.run(0, processes("put jar/a --force", edit(`"coins": 8`)), "- .coins: 7 + .coins: 8")
	c.run(0, processes(`call jar/a add {"coins":1}`), `"coins": 9`)
	c.run(0, processes("put jar/a --force", c.file(`{"state": {"coins": 9, "label": "\u009b"}}`)), "+ .label:")

	fresh := c.file(`{"state": {"coins": 1, "label": ""}}`)
	c.run(3, processes("put jar/a", fresh), "jar/a exists")
	c.run(0, processes("put jar/test-0 --dry-run", fresh), "would create jar/test-0")
	c.run(0, processes("put jar/test-1", fresh), "created jar/test-1")
	c.run(0, processes("put jar/test-2", fresh))
	c.run(0, processes("put jar/b", fresh))

	c.run(2, processes("delete jar"), "KIND with --all")
	c.run(2, processes("delete jar/ --prefix"), "KIND with --all")
	c.run(0, processes("delete jar/test- --prefix --dry-run"), "jar/test-1 jar/test-2 would delete 2 processes")
	c.run(0, processes("delete jar/test- --prefix"), "jar/test-1 jar/test-2 deleted 2 processes")
	c.run(0, processes("delete jar/a"), "jar/a deleted 1 process")
	c.run(4, processes("get jar/a"), "jar/a")
	c.run(0, processes("delete jar --all"), "jar/b deleted 1 process")
}

// A node that restarts without a checkpoint has lost its processes.
func TestRestoreLostCommand(t *testing.T) {
	t.Parallel()

	cluster, cfg := testcluster.NewLoopback(t), jarConfig()
	cfg.DataDir = t.TempDir()
	c, backup := console{t, cluster.Start(cfg)}, filepath.Join(t.TempDir(), "backup")

	c.run(0, []string{"processes", "call", "jar/a", "add", `{"coins":5}`})
	c.run(0, []string{"backup", backup})
	c.run(0, []string{"restore", "--lost", "--dry-run", backup}, "Keep 1", "nothing to restore")

	cluster.Stop(c.node)
	c.node = cluster.Start(cfg)

	c.run(0, []string{"restore", "--lost", "--dry-run", backup}, "Recreate 1, lost or missing jar/a", "nothing was changed")
	c.run(0, []string{"losses"}, "next: segue restore --lost FILE")
	c.run(4, []string{"processes", "get", "jar/a"}, "lost")
	c.run(0, []string{"restore", "--lost", backup}, "Result restored")
	c.run(0, []string{"processes", "get", "jar/a"}, `"coins": 5`)
}

// Release 2.0.0 cannot read the jars, and release 3.0.0 has removed their kind.
func TestResetOfAParkedProcessNeedsForce(t *testing.T) {
	t.Parallel()

	rejecting := schema.MustDefine[jar]("jar", 1, schema.Validate(func(j jar) error {
		if j.Coins > 0 {
			return errors.New("jars must be empty")
		}

		return nil
	}))

	for release, state := range map[string]*schema.Kind[jar]{"2.0.0": rejecting, "3.0.0": schema.MustDefine[jar]("box", 1)} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()

			cluster, dir := testcluster.NewLoopback(t).Protect(), t.TempDir()
			start := func(release string, kinds []node.Kind) console {
				cfg, err := node.LoadConfig([]string{"--production", "--durability", "async", "--cookie-file", "unused"}, nil, io.Discard)
				if err != nil {
					t.Fatal(err)
				}

				cfg.Name, cfg.Bind = "shelf", ""
				cfg.Data, cfg.Shards = "", 2
				cfg.DataDir = dir
				cfg.Release, cfg.Kinds = release, kinds
				cfg.CookieFile = ""

				return console{t, cluster.Start(cfg)}
			}

			c := start("1.0.0", jarConfig().Kinds)

			for key, coins := range map[string]int{"full": 5, "a": 0, "b": 0} {
				c.run(0, []string{"processes", "call", "jar/" + key, "add", fmt.Sprintf(`{"coins":%d}`, coins)})
			}

			cluster.MustStop(c.node)

			c = start(release, []node.Kind{node.NewKind(state, node.On("add", func(_ *node.Turn, j *jar, _ jar) (jar, error) { return *j, nil }))})
			c.run(3, strings.Fields("processes reset jar/full"), "jar/full is parked", "its state is safe", "--force")
			c.run(0, strings.Fields("processes get jar/full"), "condition parked")
			c.run(0, strings.Fields("processes reset jar/full --force"))

			if d, _ := c.node.Admin().GetProcess(t.Context(), segue.Address{Kind: "jar", Key: "full"}); d.Condition == admin.ConditionParked {
				t.Errorf("after the reset, the process is %+v", d)
			}
		})
	}
}
