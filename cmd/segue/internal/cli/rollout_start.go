package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/cluster/rollout/manual"
	"github.com/segue-cluster/segue/internal/text/input"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

const gatesHelp = "The rollout rolls back automatically if a --gate fails:\n" +
	"  answers     the releases handle sampled messages differently on copies of the state; checked before the start\n" +
	"  errors      a handler, route, RPC method or live endpoint succeeds less often, by over 1 percentage point\n" +
	"              (or errors=0.2%), or has a new panic or hang; or far more processes end\n" +
	"  latency     a percentile of a handler's durations, up to p99, more than doubles (or latency=4x) and exceeds 1ms,\n" +
	"              or 20ms if it calls processes; for a route, up to p90 and 20ms\n" +
	"  resources   the new release leaks heap, goroutines or file descriptors, or runs a busy loop\n" +
	"              (resources=1GiB allows that much more heap)\n" +
	"  crashes     the new release has at least two more crashes than the old (or crashes=0); implied by any gate\n" +
	"  http://...  the URL returns a status other than 2xx, or a Prometheus query returns 0; tried before the start"

func newRolloutStart(a *app) *cobra.Command {
	var (
		req      admin.StartRequest
		accept   acceptFlags
		watch    watchFlags
		rehearse bool
		bake     time.Duration
		rest     = "0s"
	)

	cmd := &cobra.Command{
		Use:   "start --to RELEASE",
		Short: "Start a rollout",
		Long: "Move shards to a release in stages while serving requests. Nodes of that release must already be\n" +
			"members. One rollout runs at a time. If those nodes have begun one by themselves, it is rolled back\n" +
			"first, unless it has already moved every shard.\n\n" +
			"The old nodes mirror the new ones until the bake period ends or they stop. Until then an undo\n" +
			"transfers no state, a crash of a new node loses none, and each write is converted and mirrored.\n\n" +
			gatesHelp,
		Example: "  segue rollout start --to 1.0.1 --rehearse --watch\n" +
			"  segue rollout start --to 1.0.1 --stages 5,50,100 --reason \"release 4411\"\n" +
			"  segue rollout start --to 1.0.1 --bake 2h\n  segue rollout start --to 1.0.1 --stage-time 10m --watch\n" +
			"  segue rollout start --to 1.0.1 --gate errors --gate latency --watch",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := checkStartFlags(cmd, &req, bake)
			if err != nil {
				return err
			}

			req.StageMS, err = parseStageTime(rest)
			if err != nil {
				return err
			}

			req.AcceptPauseMS, req.MaxQuarantined, err = accept.values(cmd)
			if err != nil {
				return err
			}

			if rehearse {
				if err := a.rehearseFirst(cmd.Context(), req.To); err != nil {
					return err
				}
			}

			req.Actor, req.BakeMS = a.actor(), bake.Milliseconds()
			watch.queues = req.Supersede
			if req.RequestID == "" {
				req.RequestID = newRequestID()
			}

			return a.beginExtending(cmd.Context(), watch, req.RequestID, startOf(req))
		},
	}
	f := cmd.Flags()
	f.StringVar(&req.To, "to", "", "target release (required)")
	percentsVar(f, &req.Stages, "stages", "cumulative percentages of shards, ending in 100 (default 5,50,100)")
	f.DurationVar(&bake, "bake", admin.DefaultBake,
		"how long the old nodes keep mirroring after the last shard has moved (0 disables mirroring)")
	keywordVar(f, &rest, "stage-time", rest, "wait between stages: a duration, or hold to wait for segue rollout resume (1m with gates)")
	f.StringArrayVar(&req.Gates, "gate", nil, "health gate: answers, errors, latency, resources, crashes or a URL; may be repeated")
	f.StringSliceVar(&req.Canary, "canary", nil,
		"processes, as `KIND/KEY,...`, whose shards move in a first stage of their own; without gates, --stage-time defaults to hold")
	accept.add(cmd)
	f.StringSliceVar(&req.AcceptRestart, "accept-restart", nil, "kinds, as `KIND,...`, whose processes may end because of a Restart step")
	f.BoolVar(&req.NoPacing, "no-pacing", false, "move state at full speed, even if calls slow down")
	keywordVar(f, &req.OverBudget, "over-budget", "", "action when --max-quarantined is exceeded: pause or abort (default pause)")
	f.BoolVar(&req.Supersede, "supersede", false, "first roll back the active rollout, or finalize it if it is baking")
	f.StringVar(&req.Reason, "reason", "", "reason to record")
	f.StringVar(&req.RequestID, "request-id", "", "idempotency key (default random)")
	f.BoolVar(&rehearse, "rehearse", false, "rehearse first, and start only if every state survives the round trip")
	watch.add(cmd)

	return cmd
}

// startOf returns the function that sends a request.
//
// Kept for 0.7.0: its nodes refuse the request during an automatic rollout, which those of a later release take over by themselves.
func startOf(req admin.StartRequest) func(context.Context, *admin.Client) (admin.Rollout, error) {
	return func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		return manual.Starter{Begin: c.StartRollout, List: c.Rollouts, Status: c.Status}.Start(ctx, req)
	}
}

func checkStartFlags(cmd *cobra.Command, req *admin.StartRequest, bake time.Duration) error {
	if req.To == "" {
		return usagef("--to is required: the target release")
	}

	if bake < 0 || bake > admin.MaxBake {
		return usagef("--bake %s must be between 0 and %s", bake, admin.MaxBake)
	}

	if cmd.Flags().Changed("canary") && len(req.Canary) == 0 {
		return usagef("--canary is empty: list processes as KIND/KEY, separated by commas")
	}

	return nil
}

// parseStageTime parses --stage-time, the wait between stages, into milliseconds.
func parseStageTime(text string) (int64, error) {
	if text == "hold" {
		return admin.StageHold, nil
	}

	d, err := input.Duration(text)
	if err != nil || d < 0 || d > admin.MaxBake || d%time.Millisecond != 0 {
		return 0, usagef("--stage-time %q must be hold or a duration between 0 and %s, such as 10m", text, admin.MaxBake)
	}

	return d.Milliseconds(), nil
}

func newRequestID() string { return segue.NewNodeID().String() }

// begin starts a rollout by calling start, reports it, and follows it if --watch is set.
func (a *app) begin(
	ctx context.Context, w watchFlags, requestID string,
	start func(ctx context.Context, c *admin.Client) (admin.Rollout, error),
) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()

	ctx, cancel := a.within(ctx, w.limit())
	defer cancel()

	asking, done := w.asking(ctx)
	defer done()

	ro, err := retry(asking, a, func(ctx context.Context) (admin.Rollout, error) { return start(ctx, c) })
	if err != nil && w.queues && errors.Is(err, segue.ErrRetry) {
		return &exitError{
			code: exitTimeout, err: fmt.Errorf("timed out before the new rollout started: %w", err),
			next: "segue rollout status --watch, then retry",
		}
	}

	if err != nil {
		return repeatable(err, requestID)
	}

	for _, text := range ro.Warnings {
		a.Notef("warning: %s", render.Cell(text))
	}

	started := startedText(ro)

	if w.on {
		a.Notef("%s", strings.TrimSuffix(started, "\n"))

		return a.follow(ctx, c, ro, w, outcomeOf)
	}

	if err := a.Print(ro, func() string { return started }); err != nil {
		return err
	}

	a.Nextf("segue rollout status %d --watch", ro.Revision)

	return nil
}

func startedText(ro admin.Rollout) string {
	var stages []string
	for i := range ro.Stages {
		stages = append(stages, phrase.Stage(&ro.RolloutSummary, i))
	}

	separator := " "
	if ro.Order != nil {
		separator = "; "
	}

	undoes := ""
	if ro.Undoes != 0 {
		undoes = fmt.Sprintf(", undoes %d", ro.Undoes)
	}

	return fmt.Sprintf("rollout %d started: %s -> %s, stages %s%s\n", ro.Revision, render.Cell(ro.From), render.Cell(ro.To),
		strings.Join(stages, separator), undoes)
}

// outcomeOf returns the exit error for a rollout's phase, or nil if it has completed or is baking.
func outcomeOf(ro admin.Rollout) error {
	message := ""
	if ro.Message != "" {
		message = ": " + render.Cell(ro.Message)
	}

	err := fmt.Errorf("rollout %d to %s is %s%s", ro.Revision, render.Cell(ro.To), ro.Phase, message)

	switch ro.Phase {
	case admin.Completed, admin.Baking:
		return nil
	case admin.RolledBack:
		if ro.Aborted {
			return &exitError{code: exitAborted, err: err}
		}

		return &exitError{code: exitRolledBack, err: err, next: nextStep(&ro)}
	case admin.Failed:
		return &exitError{code: exitFailed, err: err, next: "segue status"}
	case admin.Paused:
		return &exitError{
			code: exitPaused,
			err:  err,
			next: fmt.Sprintf("segue rollout resume %d  |  segue rollout abort %d", ro.Revision, ro.Revision),
		}
	case admin.Pending, admin.Preflight, admin.Rehearsing, admin.Progressing, admin.Gating, admin.Finalizing,
		admin.Aborting, admin.RollingBack:
	}

	return errors.New("the rollout continues")
}
