package demo

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestConfigValidate(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		cfg  Config
		want string // "" for no error
	}{
		{Config{}, ""},
		{Config{To: "2.0.0", Processes: 1, Nodes: 1, RequestsPerSecond: 10}, ""},
		{Config{Processes: 3}, ""}, // the default rate drops accordingly
		{Config{To: "3.0.0"}, `the example has no release "3.0.0": want 1.0.1 or 2.0.0`},
		{Config{Processes: -1}, "-1 processes: want 1 to 1000000"},
		{Config{Nodes: 2}, "2 nodes of each release: want 1, 3 or 5"},
		{Config{RequestsPerSecond: -5}, "-5 requests per second: want 1 to 100000"},
		{Config{Processes: 50, RequestsPerSecond: 501}, "501 requests per second are too many for 50 processes: want at most 500"},
	} {
		err := c.cfg.Validate()

		switch {
		case c.want == "" && err != nil:
			t.Errorf("Validate(%+v) = %v, want nil", c.cfg, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("Validate(%+v) = %v, want %q", c.cfg, err, c.want)
		}
	}
}

func TestSettingsOfTheCallerAreNotThoseOfNodes(t *testing.T) {
	t.Parallel()

	got := Config{Environ: []string{"PATH=/bin", "SEGUE_JOIN=10.0.0.1:7946", "SEGUE_ADDR=x"}}.environ("/d")
	if diff := cmp.Diff([]string{"PATH=/bin", "TMPDIR=/d", "GOTMPDIR=/d"}, got); diff != "" {
		t.Errorf("environment (-want +got):\n%s", diff)
	}
}
