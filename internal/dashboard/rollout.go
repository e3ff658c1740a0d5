package dashboard

import (
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// A rollout is the view of one rollout.
type rollout struct {
	admin.Rollout

	Age    string // since it was started, "" once it has ended
	Took   string // "" until it has ended
	Then   string // describes what happens next
	Steps  []step
	Parts  []part
	Stayed []admin.Held // held shards and quarantined processes, newest first
	More   int          // number of entries omitted from Stayed
	Newest bool         // this is the newest rollout, the only one whose shard counts (Share) are current

	Verdict    phrase.Verdict
	Answer     string // to the question whether the new release is worse; "" without a verdict
	Acceptable bool
	Plots      []plot
}

// A step is a stage, or the bake after the last one.
type step struct {
	Text  string
	State string // done, now, stopped or ahead
}

// A part is a segment of the progress bar, in percent of the bar's width.
type part struct {
	State    string
	At, Size float64
}

func rolloutOf(ro *admin.Rollout, now time.Time) *rollout {
	r := &rollout{Rollout: *ro, Then: then(&ro.RolloutSummary, now), Steps: steps(&ro.RolloutSummary)}

	if ro.Phase.Ended() {
		r.Took = phrase.Took(ro.Updated.Sub(ro.Started))
	} else {
		r.Age = phrase.Duration(now.Sub(ro.Started))
	}

	if total := float64(ro.Share.Total); total > 0 {
		at := 0.0

		for _, p := range [...]struct {
			state string
			n     int
		}{{"owned", ro.Share.At}, {"moving", ro.Share.Moving}, {"held", ro.Share.Held}} {
			if size := 100 * float64(p.n) / total; size > 0 {
				r.Parts = append(r.Parts, part{p.state, at, size})
				at += size
			}
		}
	}

	r.Stayed = slices.Concat(ro.Ledger.QuarantinedProcesses, ro.Ledger.Held)
	slices.Reverse(r.Stayed)

	r.More = max(len(r.Stayed)-maxHeld, 0)
	if r.More > 0 {
		r.Stayed = r.Stayed[:maxHeld]
	}

	return r
}

// Live reports whether the rollout or one of its hooks (actions on external systems) is still running. The page
// must then poll, because not every change causes a cluster event.
func (r *rollout) Live() bool {
	return !r.Phase.Ended() || slices.ContainsFunc(r.Ledger.Hooks, func(h admin.HookResult) bool { return h.State == admin.HookRunning })
}

// detailed returns a rollout with the comparison of its releases.
func (s *site) detailed(ro *admin.Rollout, newest bool, now time.Time) *rollout {
	r := rolloutOf(ro, now)
	r.Newest = newest
	r.Verdict = phrase.VerdictOf(ro, false)
	r.Acceptable = newest && phrase.Acceptable(ro)
	r.Message, r.Answer = r.Verdict.Message, answers[r.Verdict.Result]
	r.Plots = plots(s.src.Trend(ro.Revision))

	if ro.Phase == admin.Gating && stageLeft(&ro.RolloutSummary, now) >= time.Second {
		r.Message = "" // the countdown says the same
	}

	return r
}

type rolloutPage struct {
	frame

	Shown *rollout
}

func (s *site) rolloutPage(f frame, revision string) (rolloutPage, bool) {
	list := s.src.Rollouts()

	i := slices.IndexFunc(list, func(ro admin.Rollout) bool { return fmt.Sprint(ro.Revision) == revision })
	if i < 0 {
		return rolloutPage{}, false
	}

	p := rolloutPage{frame: f, Shown: s.detailed(&list[i], i == 0, f.Now)}
	p.Title, p.Section = "Rollout "+revision, "rollouts"
	if p.Shown.Live() {
		p.Every = everyMove
	}

	return p, true
}

type rolloutsPage struct {
	frame

	List []*rollout // newest first
}

func (s *site) rolloutsPage(f frame) rolloutsPage {
	p := rolloutsPage{frame: f}
	p.Title, p.Section = "Rollouts", "rollouts"

	for _, ro := range s.src.Rollouts() {
		p.List = append(p.List, rolloutOf(&ro, f.Now))
	}

	return p
}

// then describes what a rollout does next, or what it is waiting for.
func then(ro *admin.RolloutSummary, now time.Time) string {
	switch ro.Phase {
	case admin.Pending, admin.Preflight, admin.Rehearsing:
		return "no shard has moved yet"
	case admin.Progressing:
		switch {
		case ro.Stage < len(ro.Stages) && ro.StageMS != 0:
			return "waits " + phrase.StageTime(ro.StageMS)
		case ro.Stage < len(ro.Stages):
			return fmt.Sprintf("continues to %s automatically", phrase.Stage(ro, max(ro.Stage, 0)))
		case ro.BakeMS > 0:
			return "then bakes for " + phrase.Bake(ro, now)
		}

		return "last stage"
	case admin.Paused:
		return "waiting for an operator"
	case admin.Gating:
		left := stageLeft(ro, now)

		switch {
		case ro.Automatic && left < time.Second: // the message has the reason
			return "waiting"
		case len(ro.Gates) > 0 && left < time.Second:
			return "waiting for the gates to pass"
		case len(ro.Gates) > 0:
			return "next stage in " + phrase.Duration(left) + " if the gates pass"
		}

		return "next stage in " + phrase.Duration(left)
	case admin.Baking:
		return phrase.Bake(ro, now)
	case admin.Finalizing:
		return "removing the mirrors"
	case admin.Aborting, admin.RollingBack:
		return "moving shards back to " + ro.From
	case admin.RolledBack:
		return "all shards are back on " + ro.From
	case admin.Failed:
		return "cannot finish or roll back without an operator"
	case admin.Completed:
	}

	return ""
}

func stageLeft(ro *admin.RolloutSummary, now time.Time) time.Duration {
	return time.Duration(ro.StageMS)*time.Millisecond - now.Sub(ro.Updated)
}

// steps returns the stages, and the bake if there is one.
func steps(ro *admin.RolloutSummary) []step {
	moved := ro.Phase == admin.Completed || ro.Phase == admin.Baking || ro.Phase == admin.Finalizing

	var list []step

	for i := range ro.Stages {
		s := step{phrase.Stage(ro, i), "ahead"}

		switch {
		case moved, i+1 < ro.Stage:
			s.State = "done"
		case i+1 == ro.Stage && (ro.Phase.Ended() || ro.Phase == admin.Aborting || ro.Phase == admin.RollingBack):
			s.State = "stopped"
		case i+1 == ro.Stage:
			s.State = "now"
		}

		list = append(list, s)
	}

	if ro.BakeMS > 0 {
		s := step{"bake " + phrase.Took(time.Duration(ro.BakeMS)*time.Millisecond), "ahead"}

		switch ro.Phase { //nolint:exhaustive // in other phases, the bake step stays "ahead"
		case admin.Completed, admin.Finalizing:
			s.State = "done"
		case admin.Baking:
			s.State = "now"
		}

		list = append(list, s)
	}

	return list
}
