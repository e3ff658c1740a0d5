package node_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/node"
)

// typed loads a configuration and returns it with the log output.
func typed(t *testing.T, yaml string, args []string, environ ...string) (node.Config, string, error) {
	t.Helper()

	var output bytes.Buffer

	cfg, err := node.LoadConfig(args, append([]string{"SEGUE_CONFIG=" + file(t, yaml), "SEGUE_COOKIE_FILE=c", "HOME=/home/u"}, environ...), &output)

	return cfg, output.String(), err
}

func TestSettingsAsTyped(t *testing.T) {
	t.Parallel()

	type values struct {
		Name, Cluster, DataDir, Bind, Gateway string
		Join                                  []string
		Shards                                uint32
		Checkpoint                            bool
		Drain                                 time.Duration
	}

	for _, tt := range []struct {
		yaml      string
		args, env []string
		want      func(*values)
	}{
		{args: []string{"--join", "a:1", "--join", "b:2,a:1"}, want: func(v *values) { v.Join = []string{"a:1", "b:2"} }},
		{yaml: "join: [c:3]", args: []string{"--join=localhost, ::1 [::2]"}, want: func(v *values) { v.Join = []string{"localhost:7946", "[::1]:7946", "[::2]:7946"} }},
		{yaml: "join:\n- &a a:1\n- b\n- *a\n-\n", want: func(v *values) { v.Join = []string{"a:1", "b:7946"} }},
		{args: []string{"--shards", "0100"}, want: func(v *values) { v.Shards = 100 }},
		{yaml: "shards: 0100", want: func(v *values) { v.Shards = 100 }},
		{yaml: "name: 1.10\ncluster: 007", want: func(v *values) { v.Name, v.Cluster = "1.10", "007" }},
		{yaml: "name: 2026-03-04", want: func(v *values) { v.Name = "2026-03-04" }},
		{yaml: "data_dir: ~/segue\ncheckpoint: yes", want: func(v *values) { v.DataDir, v.Checkpoint = "/home/u/segue", true }},
		{args: []string{"--Data_Dir=~/s", "--checkpoint", "on"}, want: func(v *values) { v.DataDir, v.Checkpoint = "/home/u/s", true }},
		{yaml: "checkpoint: true", args: []string{"--checkpoint", "no"}, want: func(*values) {}},
		{yaml: "drainTimeout: 1d\nlog-level: WARNING\nlog-format: JSON\nexpect: ''", want: func(v *values) { v.Drain = 24 * time.Hour }},
		{env: []string{"SEGUE_DRAIN_TIMEOUT=10 min\r", `SEGUE_BIND="10.0.0.1"`}, want: func(v *values) { v.Drain, v.Bind = 10*time.Minute, "10.0.0.1:7946" }},
		{args: []string{"--gateway", "http://127.0.0.1:80/"}, want: func(v *values) { v.Gateway = "127.0.0.1:80" }},
		{yaml: "\ufeff---\r\n# gr\xfc\xdfe\r\nname: a\r\n---\r\n", want: func(v *values) { v.Name = "a" }},
		{yaml: "name:\u00a0a\njoin:\n\u00a0\u00a0-\u00a0b", want: func(v *values) { v.Name, v.Join = "a", []string{"b:7946"} }},
		{yaml: "\xff\xfen\x00a\x00m\x00e\x00:\x00 \x00a\x00", want: func(v *values) { v.Name = "a" }},
	} {
		want := values{Bind: node.DefaultBind, Shards: 256, Drain: node.DefaultDrainTimeout}
		tt.want(&want)

		c, _, err := typed(t, tt.yaml, tt.args, tt.env...)
		if diff := cmp.Diff(want, values{c.Name, c.Cluster, c.DataDir, c.Bind, c.Gateway, c.Join, c.Shards, c.Checkpoint, c.DrainTimeout}); err != nil || diff != "" {
			t.Errorf("LoadConfig(%q, %q, %q) = %v (-want +got):\n%s", tt.yaml, tt.args, tt.env, err, diff)
		}
	}
}

func TestSettingsThatAreRefused(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct{ yaml, arg, want string }{
		{yaml: "name: a\n---\nzone: b\n", want: "line 2: a second YAML document"},
		{yaml: "data-dir: a\ndata_dir: b\n", want: "line 2: data-dir is already set in line 1"},
		{yaml: "data-dir: [a, b]", want: "line 1: data-dir: expected a single value"},
		{yaml: "name=a", want: `line 1: expected lines of the form "key: value"`},
		{yaml: "bind: [::]:1", want: "quote values that start with ["},
		{yaml: "zone: s\xfcd", want: "save the file as UTF-8"},
		{yaml: "cookie: s3cret", want: `use "cookie-file" or the variable SEGUE_COOKIE`},
		{arg: "--cookie=s3cret", want: "use --cookie-file or the variable SEGUE_COOKIE"},
		{arg: "--name=a\x1b[31m", want: `name "a\x1b[31m" contains a control character`},
		{arg: "--gateway=8080", want: "write 127.0.0.1:8080"},
		{arg: "--join=7946", want: `join "7946" has no host`},
		{arg: "--shards=-1", want: `--shards "-1" is out of range`},
		{arg: "--shards", want: "--shards needs a value"},
	} {
		_, _, err := typed(t, tt.yaml, strings.Fields(tt.arg))
		if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("LoadConfig(%q, %q) = %v, want %q and no secret", tt.yaml, tt.arg, err, tt.want)
		}
	}
}

func TestLegacyPathsStayInUse(t *testing.T) {
	t.Chdir(t.TempDir())

	for configured, existing := range map[string]string{"~/segue": "~/segue", "1.10": "1.1"} {
		if err := os.MkdirAll(existing, 0o700); err != nil {
			t.Fatal(err)
		}

		cfg, log, err := typed(t, "data-dir: "+configured, nil)
		if err != nil || cfg.DataDir != existing || !strings.Contains(log, "using an existing path") {
			t.Errorf("data-dir %s = %q, %v, log %q; want %q and a warning", configured, cfg.DataDir, err, log, existing)
		}
	}
}

// The second node has the name that release 0.1.0 made of 007, and only that name lets it join.
func TestDataDirectoryOfAMisreadName(t *testing.T) {
	t.Parallel()

	dir := filepath.Join(t.TempDir(), "data")
	c := newLoopbackNodes(t, node.Config{Cluster: "7", Name: "1.1", DataDir: dir, Shards: 1})

	cfg, _, err := typed(t, "cluster: 007\nname: 1.10\nbind: 127.0.0.1:0\ndata-dir: "+dir, []string{"--cookie-file", c.CookieFile()})
	if err != nil {
		t.Fatal(err)
	}

	cfg.Logger = nil
	after := c.restart(cfg)
	c.Start(node.Config{Cluster: "7"})

	if after.Name().Host != "1.10" || !after.Log.Has("stored in the data directory", "cluster=7") {
		t.Errorf("the node is %s, want host 1.10 and a warning about the cluster name", after.Name())
	}
}

func TestCookieVariable(t *testing.T) {
	t.Parallel()

	secret := identity.GenerateCookie()

	cfg, err := node.LoadConfig([]string{"--bind", "127.0.0.1:0", "--shards", "1"}, []string{"SEGUE_COOKIE=" + secret + "\n"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}

	newLoopbackNodes(t, cfg, node.Config{CookieFile: file(t, "\ufeff"+secret+" \r\n\r\n")})

	_, err = node.LoadConfig(nil, []string{"SEGUE_COOKIE=/etc/cookie"}, io.Discard)
	says(t, err, "for a path, set cookie-file")
}

func TestCookieInPlaceOfItsFile(t *testing.T) {
	t.Parallel()

	for _, secret := range []string{identity.GenerateCookie(), identity.GenerateCookie()[:20], "violet rhubarb tennis cabinet orbit lemon 58", "/q7Xk2/Vd9+mTz41LbWc8RfY0uHnJ5sAe6PgKo3ixM="} {
		_, err := node.New(local(node.Config{CookieFile: secret}))
		if err == nil || strings.Contains(err.Error(), secret[4:]) || !strings.Contains(err.Error(), "the cookie itself in SEGUE_COOKIE") {
			t.Errorf("New with the cookie %q as its file = %v, want the cause and no secret", secret, err)
		}
	}

	missing := filepath.Join(t.TempDir(), "not-mounted", "cookie")
	_, err := node.New(local(node.Config{CookieFile: missing}))
	says(t, err, missing, "does not exist")
}
