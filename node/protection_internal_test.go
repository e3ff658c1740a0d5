package node

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/store/memstore"
)

// loadShop returns the configuration of a service with one kind.
func loadShop(t *testing.T, flags string, environ ...string) Config {
	t.Helper()

	c, err := LoadConfig(strings.Fields(flags), append(environ, "SEGUE_COOKIE_FILE=cookie", "HOME=/home/shop"), io.Discard)
	if err != nil {
		t.Fatal(err)
	}

	return asShop(c)
}

func asShop(c Config) Config {
	type cart struct{ Items int }

	c.App, c.Release = "shop", "1.0.0"
	c.Kinds = []Kind{NewKind(schema.MustDefine[cart]("cart", 1))}

	return c
}

// protections lists what a node with a data directory does to protect its state.
func protections(c Config) string {
	c.DataDir = "data"
	c = c.withDefaults()
	list := []string{string(c.Durability)}

	for _, p := range []struct {
		name string
		on   bool
	}{
		{"mirror", c.mirroredKinds()[0].def.Mirrors == 1},
		{"checkpoint", c.checkpoints()},
		{"backups", c.backupPolicy().Keep > 0},
		{"rollout", c.AutoRollout},
		{"traffic", c.Rollout.Traffic},
	} {
		if p.on {
			list = append(list, p.name)
		}
	}

	return strings.TrimSpace(fmt.Sprint(strings.Join(list, " "), " ", c.Rollout.policy().Gates))
}

const allGates = " [answers errors latency resources]"

func TestEachSettingChangesOneProtection(t *testing.T) {
	t.Parallel()

	for setting, want := range map[string]string{
		"log-level=info":          "sync mirror checkpoint backups rollout" + allGates,
		"production=true":         "sync mirror checkpoint backups rollout traffic" + allGates,
		"durability=async":        "async mirror checkpoint backups rollout" + allGates,
		"durability=off":          "off mirror checkpoint backups rollout" + allGates,
		"mirrors=0":               "sync checkpoint backups rollout" + allGates,
		"checkpoint=false":        "sync mirror backups rollout" + allGates,
		"backup-keep=off":         "sync mirror checkpoint rollout" + allGates,
		"auto-rollout=off":        "sync mirror checkpoint backups" + allGates,
		"rollout-resources=false": "sync mirror checkpoint backups rollout [answers errors latency]",
		"rollout-gates=errors":    "sync mirror checkpoint backups rollout [errors]",
		"rollout-gates=none":      "sync mirror checkpoint backups rollout []",
		"volatile=true":           "[errors latency]",
	} {
		name, value, _ := strings.Cut(setting, "=")

		file := filepath.Join(t.TempDir(), "config.yaml")
		if err := os.WriteFile(file, []byte(name+": "+value), 0o600); err != nil {
			t.Fatal(err)
		}

		for source, c := range map[string]Config{
			"flag":     loadShop(t, "--"+setting),
			"variable": loadShop(t, "", variableOf(name)+"="+value),
			"file":     loadShop(t, "", "SEGUE_CONFIG="+file),
		} {
			if got := protections(c); got != want {
				t.Errorf("%s as a %s gives %s, want %s", setting, source, got, want)
			}
		}
	}

	if got, want := protections(loadShop(t, "--production --rollout-traffic=false")), protections(loadShop(t, "")); got != want {
		t.Errorf("--production without traffic gives %s, want %s", got, want)
	}
}

func TestLiteralsAreProtected(t *testing.T) {
	t.Parallel()

	for want, c := range map[string]Config{
		"sync mirror checkpoint backups rollout" + allGates: {},
		"sync checkpoint" + allGates:                        {Mirrors: NoMirrors, NoAutoRollout: true, Backups: BackupPolicy{Off: true}},
		"[errors latency]":                                  {Volatile: true},
		"mirror rollout [errors latency]":                   {Volatile: true, Mirrors: 1, AutoRollout: true},
	} {
		if got := protections(asShop(c)); got != want {
			t.Errorf("the protections are %s, want %s", got, want)
		}
	}
}

func TestUnsafeSettingsAreRefused(t *testing.T) {
	t.Parallel()

	shared := func(c *Config) { c.Store = memstore.New(memstore.Config{Shared: true}).Open() }
	literal := func(c *Config) { *c = asShop(Config{CookieFile: "cookie"}) }
	token := func(c *Config) { c.GatewayToken = "token" }

	for _, tt := range []struct {
		flags   string
		program []func(*Config)
		want    string
	}{
		{"", nil, ""},
		{"--checkpoint --backup-every 1h", nil, ""},
		{"", []func(*Config){literal}, "(Config.DataDir) or Config.Store, or accept the loss of all state at a crash with --volatile"},
		{"", []func(*Config){literal, shared}, ""},
		{"", []func(*Config){literal, func(c *Config) { c.Volatile = true }}, ""},
		{"--production", nil, "explicit data-dir"},
		{"--production", []func(*Config){func(c *Config) { c.Kinds = nil }}, "explicit data-dir"},
		{"--production", []func(*Config){func(c *Config) { c.DataDir = "data" }}, ""},
		{"--production", []func(*Config){shared}, ""},
		{"--production --durability off", []func(*Config){shared}, "explicit data-dir"},
		{"--production --data-dir data", []func(*Config){func(c *Config) { c.Volatile = true }}, "both set"},
		{"--volatile --durability sync", nil, "needs a data-dir"},
		{"", []func(*Config){func(c *Config) { c.Mirrors = 2 }}, "must be 0 or 1"},
		{"--gateway :8080", nil, "set gateway-token-file"},
		{"--gateway :8080 --volatile", nil, "set gateway-token-file"},
		{"--gateway :8080", []func(*Config){token}, ""},
		{"--gateway :8080 --gateway-no-token", nil, ""},
		{"--gateway :8080 --gateway-no-token", []func(*Config){token}, "remove one of them"},
		{"--gateway 127.0.0.1:8080", nil, ""},
	} {
		c := loadShop(t, tt.flags)
		for _, change := range tt.program {
			change(&c)
		}

		if err := c.Validate(); (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("with %q, Validate() = %v, want %q", tt.flags, err, tt.want)
		}
	}
}

func TestStateHome(t *testing.T) {
	t.Parallel()

	for environ, want := range map[string]string{
		"":                      "/home/shop/.local/state/segue",
		"XDG_STATE_HOME=/state": "/state/segue",
		"XDG_STATE_HOME=state":  "/home/shop/.local/state/segue",
		"STATE_DIRECTORY=/a:/b": "/a",
		"SEGUE_PRODUCTION=true": "",
		"STATE_DIRECTORY=/a XDG_STATE_HOME=/state": "/a",
	} {
		if got := loadShop(t, "", strings.Fields(environ)...).stateHome; got != want {
			t.Errorf("with %q, the state's home is %q, want %q", environ, got, want)
		}
	}
}
