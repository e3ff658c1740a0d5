package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// restartsState reports whether a plan crosses a Restart step of a state, as opposed to a message.
func restartsState(p *schema.Plan) bool {
	return p.Verdict == schema.VerdictRestart && p.Wire != 0 && !strings.Contains(p.Kind, ".")
}

// restartsBetween returns the kinds whose processes start anew in a rollout.
func restartsBetween(old, next []Edition) map[string]notes.Restart {
	kinds := map[string]notes.Restart{}

	for _, a := range old {
		for _, b := range next {
			for _, p := range schema.Compare(a.Manifests, b.Manifests) {
				if restartsState(&p) {
					kinds[p.Kind] = notes.Restart{Release: b.Release, From: uint32(p.LocalHead), To: uint32(p.PeerHead)}
				}
			}
		}
	}

	return kinds
}

// restartRefusals returns why the consent to restart some kinds cannot be used.
func restartRefusals(restarts map[string]notes.Restart, accepted []string) (problems []error) {
	for _, kind := range accepted {
		if _, ok := restarts[kind]; !ok {
			problems = append(problems,
				fmt.Errorf("--accept-restart names %.64q, but the rollout crosses no Restart step of such a kind; remove it", kind))
		}
	}

	return problems
}

func (pf *Checker) restartsTo(ctx context.Context, release string) (map[string]notes.Restart, error) {
	from, to := pf.Peers.SplitByRelease(release)

	old, err := pf.sourceEditions(ctx, from)
	if err != nil {
		return nil, err
	}

	next, err := pf.Editions(ctx, to)

	return restartsBetween(old, next), err
}

// checkRehearsal is [Checker.Check] with all restarts of kinds taken as accepted, since a rehearsal ends no
// process.
func (pf *Checker) checkRehearsal(ctx context.Context, release string) error {
	kinds, err := pf.restartsTo(ctx, release)
	if err != nil {
		return err
	}

	return pf.Check(ctx, release, slices.Collect(maps.Keys(kinds))...)
}

// AcceptRestarts records the consent to restart some kinds in the rollout with the next revision.
func (pf *Checker) AcceptRestarts(ctx context.Context, release string, revision segue.Revision, accepted []string) error {
	if len(accepted) == 0 {
		return nil
	}

	kinds, err := pf.restartsTo(ctx, release)
	if err != nil {
		return err
	}

	maps.DeleteFunc(kinds, func(kind string, _ notes.Restart) bool { return !slices.Contains(accepted, kind) })

	return pf.Consent.Record(ctx, revision, kinds)
}

// restartWarnings says how many processes a rollout ends.
func restartWarnings(kinds []admin.PlannedKind) (list []string) {
	for _, k := range kinds {
		if k.Verdict == string(schema.VerdictRestart) && k.Processes > 0 {
			list = append(list,
				fmt.Sprintf("the rollout ends %s of kind %s, including timers; only an undo before it is finalized reverses that",
					phrase.Plural(k.Processes, "process", "processes"), k.Kind))
		}
	}

	return list
}
