//go:build scenarios

package storage_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

func load(t *testing.T, flags string, environ ...string) node.Config {
	t.Helper()

	cfg, err := node.LoadConfig(strings.Fields(flags), append(environ, "SEGUE_COOKIE_FILE=cookie", "SEGUE_PRODUCTION=true"), io.Discard)
	must(t, err)

	return cfg
}

func TestExplicitSettingsWin(t *testing.T) {
	t.Parallel()

	// The columns are mirrors, checkpoint, auto-rollout, traffic, gates and resources.
	for setting, want := range map[string]string{
		"log-level=info":          "1 true true true [answers errors latency] true",
		"mirrors=0":               "0 true true true [answers errors latency] true",
		"checkpoint=false":        "1 false true true [answers errors latency] true",
		"auto-rollout=off":        "1 true false true [answers errors latency] true",
		"rollout-traffic=0":       "1 true true false [answers errors latency] true",
		"rollout-resources=false": "1 true true true [answers errors latency] false",
		"rollout-gates=errors":    "1 true true true [errors] false",
		"rollout-gates=none":      "1 true true true [] false",
	} {
		name, value, _ := strings.Cut(setting, "=")
		file := filepath.Join(t.TempDir(), "config.yaml")
		must(t, os.WriteFile(file, []byte(name+": "+value), 0o600))

		for source, c := range map[string]node.Config{
			"flag":     load(t, "--"+setting+" --production"),
			"variable": load(t, "--production", "SEGUE_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))+"="+value),
			"file":     load(t, "--production", "SEGUE_CONFIG="+file),
		} {
			if got := fmt.Sprint(c.Mirrors, c.Checkpoint, c.AutoRollout, c.Rollout.Traffic, c.Rollout.Gates, c.Rollout.Resources); got != want {
				t.Errorf("%s as a %s gives %s, want %s", setting, source, got, want)
			}
		}
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()

	shared := func(c *node.Config) { c.Store = memstore.New(memstore.Config{Shared: true}).Open() }

	for _, tt := range []struct {
		flags   string
		program func(*node.Config)
		want    string
	}{
		{"", nil, "set data-dir"},
		{"", func(c *node.Config) { c.Kinds = nil }, "set data-dir"},
		{"", func(c *node.Config) { c.DataDir = "data" }, ""},
		{"", func(c *node.Config) { c.Checkpoint = false }, ""},
		{"--checkpoint=false", nil, ""},
		{"--durability sync", shared, ""},
		{"--durability off", shared, "set data-dir"},
		{"--data-dir data", func(c *node.Config) { c.Mirrors = 2 }, "must be 0 or 1"},
		{"--data-dir data --gateway :8080", nil, "set gateway-token-file"},
		{"--data-dir data --gateway :8080", func(c *node.Config) { c.GatewayToken = "token" }, ""},
		{"--data-dir data --gateway 127.0.0.1:8080", nil, ""},
		{"--production=false --gateway :8080", nil, ""},
	} {
		cfg := load(t, tt.flags)
		cfg.App, cfg.Release = "shop", "1.0.0"
		cfg.Kinds = []node.Kind{newKind("cart")}

		if tt.program != nil {
			tt.program(&cfg)
		}

		if err := cfg.Validate(); (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("with %q, Validate() = %v, want %q", tt.flags, err, tt.want)
		}
	}
}

// A running cluster gains the protections with its next release, and can return to the one without them.
func TestAdoptAndRollBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{machines: "abc"})
		replace := func(release, flags string) {
			old := s.Nodes()
			s.flags = flags
			s.WaitReady(s.deploy(release, 0)...)
			s.MustStop(old...)
			s.Advance(5 * time.Second)
		}

		replace("1.1.0", "--production --rollout-bake 3s")
		s.crash(s.Node(0))
		s.WaitReady(s.Nodes()...)
		s.write()

		all := s.Nodes()
		s.MustStop(all...)
		s.restart(all...)
		s.WaitReady(s.Nodes()...)
		replace("1.0.0", "")

		if got := s.observe("cart"); got != admin.LosesNothing {
			t.Errorf("the cluster lost %s", got)
		}
	})
}

// As with the Compose file, only the new release turns automatic rollouts off, and an operator moves the state.
func TestManualRolloutAndUndo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{machines: "aaa", flags: "--production"})
		s.flags += " --auto-rollout=false"
		s.WaitReady(s.deploy("1.1.0", 0)...)

		for _, release := range []string{"1.1.0", "1.0.0", "1.1.0"} {
			s.Eventually(func() (err error) {
				if release == "1.0.0" {
					_, err = s.Node(0).Admin().UndoRollout(t.Context(), admin.UndoRequest{})
				} else {
					_, err = s.Node(0).Admin().StartRollout(t.Context(), admin.StartRequest{To: release, BakeMS: 600_000})
				}

				return err
			})
			s.awaitShards(release)
			s.Advance(5 * time.Second)
			s.WaitReady(s.Nodes()...)
			s.write()
		}

		if got := s.observe("cart"); got != admin.LosesNothing {
			t.Errorf("the cluster lost %s", got)
		}
	})
}
