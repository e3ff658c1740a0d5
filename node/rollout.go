package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/text/scrub"
	"github.com/segue-cluster/segue/node/internal/release/autorollout"
	"github.com/segue-cluster/segue/node/internal/release/hooks"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
)

// Defaults of [RolloutPolicy] and [RolloutHooks].
const (
	DefaultRolloutStageTime = time.Minute
	DefaultRolloutBake      = time.Minute
	DefaultHookTimeout      = 5 * time.Minute
)

// NoBake is the [RolloutPolicy].Bake that disables mirroring. A node of the new release that crashes during the
// rollout then loses its state.
const NoBake time.Duration = -1

// A RolloutPolicy configures the automatic rollout of this node's release; see [Config].AutoRollout.
type RolloutPolicy struct {
	// Stages are rising percentages of all shards, ending with 100. Default: 5, 50, 100.
	Stages []int
	// StageTime is how long the gates observe each stage. Default [DefaultRolloutStageTime].
	StageTime time.Duration
	// Gates are as in [admin.StartRequest]. Default, if nil: "answers", "errors", "latency" and "resources"; for a volatile
	// node, "errors" and "latency". An empty slice that is not nil means no gates. Without AutoRollout only "answers" applies: the node
	// then stays unready until its release has passed that gate.
	Gates []string
	// Bake is how long the gates can still roll the release back after the last shard has moved, or
	// [NoBake]. The rollout then completes, but the old nodes keep mirroring until they stop: for up
	// to ten minutes after that move, or for Bake if that is longer. Default [DefaultRolloutBake].
	Bake time.Duration

	// Resources adds the gate "resources", unless Gates lists it, disables all gates or has the maximum of eight.
	Resources bool

	// RequireData makes the rollout wait before its last stage until the gates have judged a handler or route, or an operator
	// resumes it. It needs two stages, and the gate "errors" or "latency". Default: a rollout without traffic completes.
	RequireData bool

	// Traffic makes the clients of [Node.Serve] follow the stages of any rollout to this release, also a manual one:
	// nodes pass requests to each other so that the release serves each stage's share, ready or not. A node that is not
	// ready, or was rejected, passes all other clients to the release that serves. Default: off.
	Traffic bool
	// LocalPaths are the URL paths that neither this node nor those of another release pass on. One that ends with a slash
	// includes the paths below it. Default, if nil: /health, /health/, /healthz, /livez, /readyz, /metrics and /debug/.
	LocalPaths []string
	// AssetPaths are URL paths, in the same form, of files that every client may read. If this release answers 404 for one during a
	// rollout, the other release is tried. Public scripts, styles, source maps, WebAssembly and fonts need no entry.
	AssetPaths []string
}

// RolloutHooks change systems outside the cluster, such as a database, during manual and
// automatic rollouts to this node's release. Each runs on one node of the release, at least once
// and for up to five attempts, so it must be idempotent. Outcomes appear in the ledger.
type RolloutHooks struct {
	// BeforeMove runs before the first shard moves, while the old release serves. If it fails,
	// nothing moves. It does not run for an undo.
	BeforeMove RolloutHook
	// AfterFinalize runs once the rollout has completed and all old nodes have stopped.
	AfterFinalize RolloutHook
	// AfterRollback runs once the rollout has been rolled back, or undone before AfterFinalize.
	AfterRollback RolloutHook

	// Timeout limits all attempts of one hook on one node. Default [DefaultHookTimeout].
	Timeout time.Duration
	// TokenFile holds a bearer token, or USER:PASSWORD, for HTTP hooks. It is read for each request.
	TokenFile string
}

// A RolloutHook is a function, an HTTP endpoint, or both in that order.
type RolloutHook struct {
	// Func must return when its context is done. Its error is stored in the ledger.
	Func func(context.Context, admin.HookCall) error
	// URL receives the [admin.HookCall] as a JSON POST and must answer with a 2xx status.
	URL string
}

// policy returns p, which must be valid, with its defaults applied.
func (p *RolloutPolicy) policy() autorollout.Policy {
	policy := autorollout.Policy{
		Stages: rollout.DefaultStages(), StageTime: cmp.Or(p.StageTime, DefaultRolloutStageTime),
		Bake: max(cmp.Or(p.Bake, DefaultRolloutBake), 0), Gates: slices.Clone(p.Gates), RequireData: p.RequireData,
	}

	if stages, err := preflight.StagesOf(p.Stages); err == nil && len(stages) > 0 {
		policy.Stages = stages
	}

	if p.Gates == nil {
		policy.Gates = []string{"errors", "latency"}
	}

	listed := slices.ContainsFunc(policy.Gates, func(text string) bool { return strings.HasPrefix(text, "resources") })
	if p.Resources && !listed && len(policy.Gates) > 0 && len(policy.Gates) < ownership.MaxGates {
		policy.Gates = append(policy.Gates, "resources")
	}

	return policy
}

func (p *RolloutPolicy) validate() error {
	var errs []error

	last := 0
	for _, s := range p.Stages {
		if s <= last {
			last = -1

			break
		}

		last = s
	}

	if len(p.Stages) > 0 && last != 100 {
		errs = append(errs, fmt.Errorf("rollout-stages %v: want rising percentages that end with 100, as in 5,50,100", p.Stages))
	}

	if p.StageTime < 0 || p.StageTime > admin.MaxBake {
		errs = append(errs, fmt.Errorf("rollout-stage-time %v: want a positive time of at most a week", p.StageTime))
	}

	if p.Bake < NoBake || p.Bake > admin.MaxBake {
		errs = append(errs, fmt.Errorf("rollout-bake %v: want a time between 0 and a week", p.Bake))
	}

	for _, path := range p.LocalPaths {
		if !strings.HasPrefix(path, "/") {
			errs = append(errs,
				fmt.Errorf("rollout-local-paths: %q does not begin with a slash; want paths such as /healthz,/debug/", path))
		}
	}

	for _, path := range p.AssetPaths {
		if !strings.HasPrefix(path, "/") {
			errs = append(errs, fmt.Errorf("rollout-asset-paths: %q does not begin with a slash; want paths such as /static/", path))
		}
	}

	if len(p.Gates) > ownership.MaxGates {
		errs = append(errs, fmt.Errorf("rollout-gates lists %d gates; the limit is %d", len(p.Gates), ownership.MaxGates))
	}

	for _, text := range p.Gates {
		if _, err := gate.Parse(text); err != nil {
			errs = append(errs, fmt.Errorf("rollout-gates: %w", scrub.Error(err)))
		} else if len(text) > ownership.MaxTextLen {
			errs = append(errs, fmt.Errorf("rollout-gates: a gate has %d bytes; the limit is %d", len(text), ownership.MaxTextLen))
		}
	}

	return errors.Join(append(errs, p.validRequireData())...)
}

func (p *RolloutPolicy) validRequireData() error {
	judges := p.Gates == nil || slices.ContainsFunc(p.Gates, func(text string) bool {
		g, _ := gate.Parse(text) // validate reports the error

		return g.CountsTurns()
	})

	switch {
	case !p.RequireData:
	case !judges:
		return errors.New("rollout-require-data needs the gate errors or latency; add one to rollout-gates")
	case len(p.Stages) == 1:
		return errors.New("rollout-require-data waits before the last stage; add an earlier one to rollout-stages, as in 50,100")
	}

	return nil
}

// A namedHook is a hook with its name in the ledger and in the settings.
type namedHook struct {
	*RolloutHook

	name    admin.Hook
	setting string
}

func (h *RolloutHooks) named() [3]namedHook {
	return [...]namedHook{
		{&h.BeforeMove, admin.BeforeMove, "hook-before-move"},
		{&h.AfterFinalize, admin.AfterFinalize, "hook-after-finalize"},
		{&h.AfterRollback, admin.AfterRollback, "hook-after-rollback"},
	}
}

func (h *RolloutHooks) actions() map[admin.Hook]hooks.Action {
	actions := make(map[admin.Hook]hooks.Action)

	for _, hook := range h.named() {
		if hook.Func != nil || hook.URL != "" {
			actions[hook.name] = hooks.Action(*hook.RolloutHook)
		}
	}

	return actions
}

func (h *RolloutHooks) validate() error {
	var errs []error

	for _, hook := range h.named() {
		if err := hooks.HookEndpoint(hook.URL, h.TokenFile).ValidateURL(); err != nil && hook.URL != "" {
			errs = append(errs, fmt.Errorf("%s: %w", hook.setting, err))
		}
	}

	if h.Timeout < 0 {
		errs = append(errs, fmt.Errorf("hook-timeout %v is negative", h.Timeout))
	}

	_, err := hooks.HookEndpoint("", h.TokenFile).Token()

	return errors.Join(append(errs, err)...)
}
