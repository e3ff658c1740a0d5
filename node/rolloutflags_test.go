package node_test

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/node"
)

func TestRolloutSettings(t *testing.T) {
	t.Parallel()

	const query = "http://prom/api/v1/query?query=min(up)by(job,errors_total)"

	for _, c := range []struct {
		args, environ []string
		want          node.RolloutPolicy
	}{
		{want: node.RolloutPolicy{StageTime: time.Minute}},
		{
			args:    []string{"--rollout-stages", "10%, 100%", "--rollout-gates", "errors=0.5%", "--rollout-gates", query, "--rollout-bake", "1d"},
			environ: []string{"SEGUE_ROLLOUT_STAGE_TIME=5s"},
			want:    node.RolloutPolicy{Stages: []int{10, 100}, StageTime: 5 * time.Second, Gates: []string{"errors=0.5%", query}, Bake: 24 * time.Hour},
		},
		{
			environ: []string{"SEGUE_ROLLOUT_GATES=errors, " + query + "," + query + ",resources=2GiB,latency=4x"},
			want:    node.RolloutPolicy{StageTime: time.Minute, Gates: []string{"errors", query, query, "resources=2GiB", "latency=4x"}},
		},
		{
			args: []string{"--rollout-gates=none", "--rollout-bake=0"},
			want: node.RolloutPolicy{StageTime: time.Minute, Gates: []string{}, Bake: node.NoBake},
		},
	} {
		cfg, err := node.LoadConfig(append(c.args, "--cookie-file=cookie", "--auto-rollout"), c.environ, io.Discard)
		if diff := cmp.Diff(c.want, cfg.Rollout); err != nil || diff != "" || !cfg.AutoRollout {
			t.Errorf("%q %q: %v\n%s", c.args, c.environ, err, diff)
		}
	}
}

func TestBadRolloutSettings(t *testing.T) {
	t.Parallel()

	for arg, want := range map[string]string{
		"--rollout-stages=5,50":                      "end with 100",
		"--rollout-stages=50,5,100":                  "rising",
		"--rollout-stages=half":                      "whole percentages",
		"--rollout-gates=erors":                      "rollout-gates",
		"--rollout-gates=none,errors":                "cannot be combined",
		"--rollout-bake=-1s":                         "rollout-bake",
		"--rollout-local-paths=/a,b":                 `"b" does not begin with a slash`,
		"--rollout-asset-paths=/a/,b/":               `rollout-asset-paths: "b/"`,
		"--rollout-stage-time=30d":                   "at most a week",
		"--hook-before-move=ci/5ecret":               "hook-before-move: want a URL",
		"--hook-after-rollback=http://me:5ecret@ci/": "hook-token-file",
		"--hook-token-file=5ecret":                   "readable file",
	} {
		_, err := node.LoadConfig([]string{"--cookie-file=cookie", arg}, nil, io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "5ecret") {
			t.Errorf("%s: %v; want %q and no secret", arg, err, want)
		}
	}
}
