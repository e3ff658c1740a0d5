package docs_test

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/segue-cluster/segue/node"
)

// documents reads every document of a YAML file. Keys given twice are errors.
func documents[T any](t *testing.T, name string) []T {
	t.Helper()

	var all []T

	for d := yaml.NewDecoder(strings.NewReader(read(t, name))); ; {
		var one T

		err := d.Decode(&one)
		if errors.Is(err, io.EOF) {
			return all
		}

		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}

		all = append(all, one)
	}
}

// settings lets a program read its environment, and returns what it makes of it.
func settings(t *testing.T, name string, environ []string) node.Config {
	t.Helper()

	cfg, err := node.LoadConfig(nil, environ, &bytes.Buffer{})
	if err != nil {
		t.Errorf("%s: the program refuses these settings: %v", name, err)
	}

	for _, kv := range environ { // a mistyped variable may look like one of another program
		variable, _, _ := strings.Cut(kv, "=")
		if strings.HasPrefix(variable, "SEGUE_") && !strings.Contains(read(t, settingsPage), "`"+variable+"`") {
			t.Errorf("%s sets %s, which is no setting", name, variable)
		}
	}

	return cfg
}

// The unit of systemd has settings that the program takes.
func TestSystemdUnit(t *testing.T) {
	const name = "deploy/systemd/donation@.service"

	environ := slices.Sorted(maps.Keys(matches(`(?m)^Environment=(.*)$`, read(t, name))))
	environ = slices.DeleteFunc(environ, func(kv string) bool { return strings.Contains(kv, "_TOKEN_FILE=") }) // no such file is here

	if cfg := settings(t, name, environ); cfg.Takeover == "" || cfg.CookieFile == "" {
		t.Errorf("%s: the program has %+v", name, cfg)
	} else if dir := path.Dir(cfg.CookieFile); !strings.Contains(read(t, name), "\nReadWritePaths="+dir+"\n") {
		t.Errorf("%s: a cookie rotation cannot rename files in %s", name, dir)
	}
}

// Each deployment file protects the state and the gateway by itself.
func TestDeploymentFilesAreProtected(t *testing.T) {
	token := path.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("gateway-token"), 0o600); err != nil {
		t.Fatal(err)
	}

	variable := regexp.MustCompile(`(?m)^(?:Environment=| +)(SEGUE_\w+|STATE_DIRECTORY)(?:=|: )(\S+)`)
	withDefault := regexp.MustCompile(`\$\{\w+:-(.*)\}`)

	for _, name := range []string{"deploy/swarm/stack.yml", "deploy/systemd/donation@.service", "docker-compose.yml"} {
		var environ []string

		for _, m := range variable.FindAllStringSubmatch(read(t, name), -1) {
			if strings.HasSuffix(m[1], "_TOKEN_FILE") {
				m[2] = token
			}

			environ = append(environ, m[1]+"="+withDefault.ReplaceAllString(m[2], "$1"))
		}

		cfg := settings(t, name, environ)
		cfg.App, cfg.Release = "donation", "1.0.0"

		if err := cfg.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}

		synced := cfg.Durability == "" || cfg.Durability == node.DurabilitySync
		if !synced || cfg.Volatile || cfg.Mirrors == node.NoMirrors || cfg.NoAutoRollout || cfg.Backups.Off || cfg.GatewayToken == "" {
			t.Errorf("%s turns off a protection: %q", name, environ)
		}
	}
}

// The dashboard shows metrics that exist, each panel says what it is about, and none covers
// another one.
func TestDashboard(t *testing.T) {
	const name = "deploy/grafana/segue.json"

	type dashboard struct {
		Panels []struct {
			ID                       int
			Type, Title, Description string
			GridPos                  struct{ X, Y, W, H int } `yaml:"gridPos"`
			Targets                  []struct{ Expr string }
		}
	}

	metrics := metricNames(t)
	ids, cells := map[int]bool{}, map[[2]int]string{}

	for _, p := range documents[dashboard](t, name)[0].Panels {
		if ids[p.ID] || p.Title == "" || (p.Type != "row" && (p.Description == "" || len(p.Targets) == 0)) {
			t.Errorf("panel %d, %q, lacks something, or is there twice", p.ID, p.Title)
		}

		ids[p.ID] = true

		for i := range p.GridPos.W * p.GridPos.H {
			cell := [2]int{p.GridPos.X + i%p.GridPos.W, p.GridPos.Y + i/p.GridPos.W}
			if other := cells[cell]; other != "" || cell[0] >= 24 {
				t.Fatalf("panel %q is over %q, or over the edge", p.Title, other)
			}

			cells[cell] = p.Title
		}

		for _, target := range p.Targets {
			used := matches(`\b(segue_[a-z0-9_]+)`, regexp.MustCompile(`_bucket\b`).ReplaceAllString(target.Expr, ""))
			if len(used) == 0 {
				t.Errorf("panel %q shows no metric of Segue: %s", p.Title, target.Expr)
			}

			for metric := range used {
				if !metrics[metric] {
					t.Errorf("panel %q is about %s, which does not exist", p.Title, metric)
				}
			}
		}
	}
}

// Alerts are about metrics that exist. TestCitedDocumentsExist checks their links.
func TestAlerts(t *testing.T) {
	const name = "deploy/prometheus/segue.rules.yml"

	type rules struct {
		Groups []struct {
			Name  string
			Rules []struct {
				Alert, Expr string
				For         time.Duration
				Labels      struct{ Severity string }
				Annotations struct{ Summary, Action string }
			}
		}
	}

	metrics := metricNames(t)
	seen := map[string]bool{}

	for _, r := range documents[rules](t, name)[0].Groups[0].Rules {
		used := matches(`(segue_[a-z0-9_]+)`, regexp.MustCompile(`_bucket\b`).ReplaceAllString(r.Expr, ""))
		if len(used) == 0 || seen[r.Alert] || r.Labels.Severity == "" || r.Annotations.Summary == "" || r.Annotations.Action == "" {
			t.Errorf("alert %q lacks something, or is there twice: %+v", r.Alert, r)
		}

		seen[r.Alert] = true

		for metric := range used {
			if !metrics[metric] {
				t.Errorf("alert %s is about %s, which does not exist", r.Alert, metric)
			}
		}
	}
}
