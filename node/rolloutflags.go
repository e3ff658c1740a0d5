package node

import (
	"errors"
	"flag"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/internal/text/input"
)

// rolloutFlags defines the settings of automatic rollouts and of hooks.
func rolloutFlags(f *flag.FlagSet, c *Config) {
	f.BoolVar(&c.AutoRollout, "auto-rollout", false,
		"stay unready until this release has passed a staged rollout, which its nodes start themselves (default true)")
	f.StringVar(&c.ConfigRevision, "config-revision", "",
		"`text` that identifies this deployment's configuration; a change makes a new release, VERSION+cfg.TEXT")
	f.Func("rollout-stages", "cumulative `percentages` of shards for --auto-rollout (default 5,50,100)", c.Rollout.addStages)
	f.DurationVar(&c.Rollout.StageTime, "rollout-stage-time", DefaultRolloutStageTime,
		"`time` for which gates observe each stage of --auto-rollout")
	f.Func("rollout-gates", "`gates` of --auto-rollout, separated by commas, or none; "+
		"answers also applies without it (default answers,errors,latency,resources)", c.Rollout.addGates)
	f.BoolVar(&c.Rollout.Resources, "rollout-resources", false, "add the gate resources to --rollout-gates, unless that is none or full")
	f.BoolVar(&c.Rollout.RequireData, "rollout-require-data", false,
		"wait for segue rollout resume before the last stage of --auto-rollout while the gates have judged no handler or route")
	f.Func("rollout-bake",
		"`time` for which gates observe the release after the last stage of --auto-rollout; "+
			"old nodes mirror until they stop, for up to 10m or this time if longer; 0 disables both (default 1m)", c.Rollout.setBake)
	f.BoolVar(&c.Rollout.Traffic, "rollout-traffic", false,
		"serve each stage's share of the clients of the service's own routes during a rollout to this release")
	f.Func("rollout-local-paths",
		"URL `paths` that are never passed between this and another release (default "+strings.Join(defaultLocalPaths(), ",")+")",
		addPaths(&c.Rollout.LocalPaths))
	f.Func("rollout-asset-paths",
		"URL `paths` of further static files, such as /images/, that are tried on the other release after a 404",
		addPaths(&c.Rollout.AssetPaths))
	f.StringVar(&c.rehearsalOnly, "rehearsal-only", "",
		"run no handler, timer or hook, and take this `release` name; set by segue rehearse --backup")

	h := &c.RolloutHooks
	f.StringVar(&h.BeforeMove.URL, "hook-before-move", "", "`URL` to POST to before a rollout to this release moves its first shard")
	f.StringVar(&h.AfterFinalize.URL, "hook-after-finalize", "",
		"`URL` to POST to once that rollout has completed and the old nodes have stopped")
	f.StringVar(&h.AfterRollback.URL, "hook-after-rollback", "", "`URL` to POST to after that rollout is rolled back")
	f.StringVar(&h.TokenFile, "hook-token-file", "", "`file` with a bearer token or USER:PASSWORD for the hook URLs")
	f.DurationVar(&h.Timeout, "hook-timeout", DefaultHookTimeout, "`time` limit for all attempts of a hook")
}

func (p *RolloutPolicy) addStages(text string) error {
	for item := range strings.FieldsSeq(strings.NewReplacer(",", " ", "%", " ").Replace(text)) {
		percent, err := strconv.Atoi(item)
		if err != nil {
			return fmt.Errorf("%q is not a list of whole percentages, as in 5,50,100", text)
		}

		p.Stages = append(p.Stages, percent)
	}

	return nil
}

// gateSeparator matches a comma that precedes a gate. Other commas are part of a URL's query.
var gateSeparator = regexp.MustCompile(`(?i),\s*(https?://|(answers|errors|latency|resources|crashes|none)` +
	`\s*(=[0-9.]+([%x]|[mg]i?b)?\s*)?(,|$)|$)`)

func (p *RolloutPolicy) addGates(text string) error {
	for rest := text; rest != ""; {
		end := len(rest)

		if !strings.HasPrefix(strings.TrimSpace(rest), "http") {
			end = strings.IndexByte(rest+",", ',')
		} else if m := gateSeparator.FindStringIndex(rest); m != nil {
			end = m[0]
		}

		item := strings.TrimSpace(rest[:end])
		rest = strings.TrimPrefix(rest[end:], ",")

		switch none := strings.EqualFold(item, "none"); {
		case item == "":
		case p.Gates != nil && none == (len(p.Gates) > 0):
			return errors.New("none cannot be combined with a gate")
		case none:
			p.Gates = []string{}
		default:
			p.Gates = append(p.Gates, item)
		}
	}

	return nil
}

func addPaths(paths *[]string) func(string) error {
	return func(text string) error {
		*paths = append(*paths, strings.Fields(strings.ReplaceAll(text, ",", " "))...)

		return nil
	}
}

func (p *RolloutPolicy) setBake(text string) (err error) {
	p.Bake, err = input.Duration(text)
	if err == nil && p.Bake == 0 {
		p.Bake = NoBake
	}

	return err
}
