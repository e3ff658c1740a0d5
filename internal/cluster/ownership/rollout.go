package ownership

import (
	"cmp"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/histogram"
)

// A Phase is the state of a rollout. The numbers are part of the wire format; only append new
// ones.
type Phase uint8

// The phases of a rollout.
const (
	Pending Phase = iota + 1
	Preflight
	Rehearsing
	Progressing // shards move until the current stage's percentage is reached
	Paused      // until an operator resumes it
	Gating      // waiting between stages; continues automatically
	Baking
	Finalizing
	Completed // every shard that could move has moved
	Aborting
	RollingBack // shards move back to the release they came from
	RolledBack
	Failed // can neither finish nor roll back without an operator
)

// String returns the name of p as the CLI and the API show it.
func (p Phase) String() string {
	switch p {
	case Pending:
		return "pending"
	case Preflight:
		return "preflight"
	case Rehearsing:
		return "rehearsing"
	case Progressing:
		return "progressing"
	case Paused:
		return "paused"
	case Gating:
		return "gating"
	case Baking:
		return "baking"
	case Finalizing:
		return "finalizing"
	case Completed:
		return "completed"
	case Aborting:
		return "aborting"
	case RollingBack:
		return "rolling_back"
	case RolledBack:
		return "rolled_back"
	case Failed:
		return "failed"
	}

	return "unknown"
}

// Ended reports whether p is a terminal phase.
func (p Phase) Ended() bool { return p == Completed || p == RolledBack || p == Failed }

// next reports whether a rollout may step from p to q.
func (p Phase) next(q Phase) bool {
	switch p {
	case Pending, Preflight, Rehearsing, Progressing, Paused, Gating, Baking, Finalizing:
		return (q > p && q <= Completed) || q == Progressing || q == Aborting || q == RollingBack || q == Failed ||
			(p == Gating && q == Paused)
	case Aborting:
		return q == RollingBack || q == RolledBack || q == Failed
	case RollingBack:
		return q == RolledBack || q == Failed
	case Completed, RolledBack, Failed:
		return false
	}

	return false
}

// A Rollout is the record of one change of release.
type Rollout struct {
	Facts `msgpack:"-"`

	Revision segue.Revision `msgpack:"v"`
	Request  string         `msgpack:"q"` // id of the request that started it
	From     string         `msgpack:"f"` // release
	To       string         `msgpack:"t"` // release
	Stages   []uint8        `msgpack:"g"` // percent of all shards, rising, the last is 100
	Stage    int            `msgpack:"s"` // index into Stages
	Phase    Phase          `msgpack:"p"`
	Undoes   segue.Revision `msgpack:"u"` // the rollout that this one undoes, 0 if none
	Actor    string         `msgpack:"a"`
	Reason   string         `msgpack:"r"`
	Message  string         `msgpack:"m"` // why it is in this phase
	Started  int64          `msgpack:"b"` // Unix milliseconds, by the proposer's clock
	Updated  int64          `msgpack:"c"` // Unix milliseconds, by the proposer's clock
	Ledger   Ledger         `msgpack:"l"`

	// Since is the Raft index at which the rollout started or began to roll back. The rollout tries again to move
	// shards whose hold is older than that.
	Since uint64 `msgpack:"i"`
	// Aborted is set if an operator rolled it back.
	Aborted bool `msgpack:"z"`
	// Bake is how long the former owners remain mirrors after all shards have moved, in milliseconds. Zero means
	// no bake.
	Bake int64 `msgpack:"k,omitempty"`

	Budget Budget `msgpack:"n,omitempty"`
	Pace   Pace   `msgpack:"w,omitempty"`

	// StageTime is the wait between stages, in milliseconds, or [StageHold]. Zero means none.
	StageTime int64 `msgpack:"h,omitempty"`
	// Gates are the rollout's health checks; see package gate.
	Gates []string `msgpack:"j,omitempty"`
	// Resumed is the ID of the latest resume request, or "" if it had none.
	Resumed string `msgpack:"x,omitempty"`

	// Level is the highest command level that all members, including those of release From, supported when the
	// rollout began.
	Level uint32 `msgpack:"y,omitempty"`
}

// A Pace configures pacing: how a rollout's handoffs slow down to limit the delay of calls. A nonzero Pace needs
// [LevelPacing].
type Pace struct {
	// MaxPause limits the pause, in milliseconds, of a large process that changes faster than it is copied. A
	// process that would pause for longer does not move. Zero means no limit.
	MaxPause int64 `msgpack:"m"`
	Off      bool  `msgpack:"o"` // disables pacing
}

// LevelPacing is the command level that a [Pace] and the counts in Ledger.Pacing require.
const LevelPacing = 5

// LevelStageTime is the command level required by rollouts that wait between stages.
const LevelStageTime = 6

// LevelGates is the command level required by rollouts with gates.
const LevelGates = 7

// MaxGates is the largest number of gates of a rollout.
const MaxGates = 8

// StageHold makes a rollout wait after each stage until an operator resumes it.
const StageHold = -1

// maxRules limits the number of keys in Ledger.Pacing.
const maxRules = 16

// A Budget limits the processes that a rollout may quarantine. A zero Budget is unlimited. It
// needs [LevelQuarantine].
type Budget struct {
	Set   bool   `msgpack:"s"`
	Most  uint32 `msgpack:"m"` // maximum number of processes
	Abort bool   `msgpack:"a"` // roll back when exceeded, instead of pausing
	// Spent counts the unmovable processes that an operator has accepted by resuming.
	Spent uint32 `msgpack:"p"`
}

// Overspent reports whether the budget is exceeded.
func (r *Rollout) Overspent() bool {
	return r.Budget.Set && r.Ledger.Stayed() > int(r.Budget.Most+r.Budget.Spent)
}

// Back reports whether the rollout is returning its shards to their source release.
func (r *Rollout) Back() bool { return r.Phase == Aborting || r.Phase == RollingBack }

// Judged reports whether gates apply in the rollout's current phase.
func (r *Rollout) Judged() bool {
	return r.Phase == Progressing || r.Phase == Gating || r.Phase == Baking
}

// UndoneBy reports whether the rollout that c starts may end r: r must be baking, and c must be its undo.
func (r *Rollout) UndoneBy(c *RolloutStart) bool { return r.Phase == Baking && c.Undoes == r.Revision }

// A Ledger totals the moves of a rollout, including any rollback.
type Ledger struct {
	Moved    uint64       `msgpack:"m"` // processes moved, counted once per move
	Bytes    uint64       `msgpack:"b"` // total size of the moved records
	Shards   uint64       `msgpack:"s"` // moves of shards
	Digest   segue.Digest `msgpack:"d"` // digest of the moved records
	Lost     uint64       `msgpack:"l"` // processes lost
	Aborted  uint64       `msgpack:"a"` // shard moves that were aborted
	Held     []Held       `msgpack:"h"` // shards held back, newest last, at most [MaxLosses]
	Pauses   []byte       `msgpack:"p"` // cutover pauses, as an encoded [histogram.Histogram]
	Restarts uint64       `msgpack:"r"` // owners that failed during the rollout

	// Quarantined are the processes that stayed while their shard moved, each
	// once, newest last, at most [MaxLosses].
	Quarantined []Held `msgpack:"q,omitempty"`

	// Pacing counts how often each pacing rule applied. A rule, such as "throttled", is one way in which a handoff
	// adapts its speed to calls; see docs/guides/roll-out.md.
	Pacing map[string]uint64 `msgpack:"c,omitempty"`
}

// Held is one shard held back.
type Held struct {
	Shard   segue.ShardID `msgpack:"s"`
	Process string        `msgpack:"p"`
	Reason  string        `msgpack:"r"`
}

// RolloutStart begins a rollout. Revisions count from 1, in log order. It is refused while another rollout is
// active, unless it undoes one that is baking.
type RolloutStart struct {
	Request   string         `msgpack:"q"` // makes a repeated start harmless
	From      string         `msgpack:"f"`
	To        string         `msgpack:"t"`
	Stages    []uint8        `msgpack:"g"`
	Undoes    segue.Revision `msgpack:"u"`
	Actor     string         `msgpack:"a"`
	Reason    string         `msgpack:"r"`
	At        int64          `msgpack:"c"` // Unix milliseconds
	Bake      int64          `msgpack:"k,omitempty"`
	Budget    Budget         `msgpack:"n,omitempty"`
	Pace      Pace           `msgpack:"w,omitempty"`
	StageTime int64          `msgpack:"h,omitempty"` // needs [LevelStageTime]
	Gates     []string       `msgpack:"j,omitempty"` // at most [MaxGates]; needs [LevelGates]
}

// RolloutAdvance moves a rollout from one phase and stage to another. It is refused unless the rollout is at
// FromPhase and FromStage.
type RolloutAdvance struct {
	Revision  segue.Revision `msgpack:"v"`
	FromPhase Phase          `msgpack:"fp"`
	FromStage int            `msgpack:"fs"`
	Phase     Phase          `msgpack:"p"`
	Stage     int            `msgpack:"s"`
	Message   string         `msgpack:"m"`
	At        int64          `msgpack:"c"` // Unix milliseconds
	// Request makes a resume idempotent, even if the rollout has paused again since. It needs
	// [LevelStageTime].
	Request string `msgpack:"q,omitempty"`
}

func (c RolloutStart) valid() bool {
	rising := len(c.Stages) > 0 && len(c.Stages) <= 100 && c.Stages[len(c.Stages)-1] == 100
	for i, s := range c.Stages {
		rising = rising && s > 0 && (i == 0 || s > c.Stages[i-1])
	}

	return rising && c.To != "" && c.Request != "" && c.Bake >= 0 && c.Pace.MaxPause >= 0 && c.StageTime >= StageHold &&
		len(c.Gates) <= MaxGates && short(c.Gates...) && short(c.Request, c.From, c.To, c.Actor, c.Reason)
}

func (t *Table) rolloutStart(index uint64, c RolloutStart, r *Result) Refusal {
	if ro, again := t.Requested(c.Request); again {
		r.Revision = ro.Revision

		return Done
	}

	if !c.valid() {
		return RefusedArgument
	}

	if (c.Pace != (Pace{}) && t.Level < LevelPacing) || (c.StageTime != 0 && t.Level < LevelStageTime) ||
		(len(c.Gates) > 0 && t.Level < LevelGates) {
		return RefusedLevel
	}

	if ro, busy := t.Active(); busy {
		if !ro.UndoneBy(&c) {
			return RefusedRollout
		}

		ro.Phase = Completed
		ro.Message = "undone in its bake"
		ro.Updated = c.At
		ro.decode()
	}

	next := t.NextRevision()
	t.Rollouts = append(t.Rollouts, Rollout{
		Revision: next, Request: c.Request, From: c.From, To: c.To, Stages: slices.Clone(c.Stages), Undoes: c.Undoes,
		Phase: Progressing, Actor: c.Actor, Reason: c.Reason, Started: c.At, Updated: c.At,
		Since: index, Budget: c.Budget, Bake: c.Bake, Pace: c.Pace, StageTime: c.StageTime, Gates: slices.Clone(c.Gates),
		Level: t.known(),
	})
	t.Rollouts[len(t.Rollouts)-1].decode()

	if len(t.Rollouts) > MaxRollouts {
		t.Rollouts = slices.Delete(t.Rollouts, 0, len(t.Rollouts)-MaxRollouts)
	}

	r.Revision = next

	return Done
}

func (t *Table) rolloutAdvance(index uint64, c RolloutAdvance, r *Result) Refusal {
	t.annotate(c)

	ro, ok := t.Rollout(c.Revision)
	r.Revision = c.Revision

	switch {
	case !ok:
		return RefusedArgument
	case c.Request != "" && t.Level < LevelStageTime:
		return RefusedLevel
	case ro.Phase == c.Phase && ro.Stage == c.Stage, c.Request != "" && c.Request == ro.Resumed:
		return Done // repeated command
	case ro.Phase != c.FromPhase || ro.Stage != c.FromStage:
		return RefusedPhase
	case c.Stage < 0 || c.Stage >= len(ro.Stages) || !short(c.Message, c.Request):
		return RefusedArgument
	case ro.Phase != c.Phase && !ro.Phase.next(c.Phase):
		return RefusedPhase
	}

	// Resuming renews an exceeded budget: the processes that have failed to move so far no longer count against
	// it. Below LevelStageTime, a resume does so even if the budget is not exceeded.
	if ro.Phase == Paused && c.Phase == Progressing && (t.Level < LevelStageTime || ro.Overspent()) {
		ro.Budget.Spent = uint32(ro.Ledger.Stayed())
	}

	back := ro.Back()
	ro.Phase = c.Phase
	ro.Stage = c.Stage
	ro.Message = c.Message
	ro.Updated = c.At
	ro.Aborted = ro.Aborted || c.Phase == Aborting
	ro.Resumed = cmp.Or(c.Request, ro.Resumed)
	ro.decode()

	if ro.Back() && !back {
		ro.Since = index
	}

	return Done
}

func (r *Rollout) clone() Rollout {
	c := *r
	c.Stages = slices.Clone(r.Stages)
	c.Gates = slices.Clone(r.Gates)
	c.Ledger.Held = slices.Clone(r.Ledger.Held)
	c.Ledger.Quarantined = slices.Clone(r.Ledger.Quarantined)
	c.Ledger.Pauses = slices.Clone(r.Ledger.Pauses)
	c.Ledger.Pacing = maps.Clone(r.Ledger.Pacing)

	return c
}

// PauseHistogram returns the distribution of the cutover pauses.
func (l *Ledger) PauseHistogram() histogram.Histogram {
	var h histogram.Histogram
	if len(l.Pauses) > 0 && h.UnmarshalBinary(l.Pauses) != nil {
		return histogram.Histogram{} // unreachable: paused writes only valid encodings
	}

	return h
}

// moved counts a committed shard.
func (l *Ledger) moved(c Tally) {
	l.Moved += c.Processes
	l.Bytes += c.Bytes
	l.Shards++
	l.Digest = l.Digest.Add(c.Digest)
}

// paused merges an encoded histogram of cutover pauses into the ledger. It ignores a malformed one.
func (l *Ledger) paused(sparse []byte) {
	var sum, add histogram.Histogram
	if len(sparse) == 0 || add.UnmarshalBinary(sparse) != nil {
		return
	}

	if len(l.Pauses) > 0 && sum.UnmarshalBinary(l.Pauses) != nil {
		return
	}

	sum.Merge(add)

	b, err := sum.AppendBinary(nil)
	if err == nil {
		l.Pauses = b
	}
}

// paced adds the counts of pacing rules. It accepts any names, up to maxRules, because later releases may add
// rules.
func (l *Ledger) paced(rules map[string]uint64) {
	for _, r := range slices.Sorted(maps.Keys(rules)) {
		if _, known := l.Pacing[r]; !known && (len(l.Pacing) == maxRules || !short(r)) {
			continue
		}

		if l.Pacing == nil {
			l.Pacing = map[string]uint64{}
		}

		l.Pacing[r] += rules[r]
	}
}

func (l *Ledger) held(h Held) { l.Held = note(l.Held, h) }

func (l *Ledger) quarantined(h Held) {
	again := slices.DeleteFunc(l.Quarantined, func(o Held) bool { return o.Process == h.Process })
	l.Quarantined = note(again, h)
}

// Stayed counts the processes that could not move.
func (l *Ledger) Stayed() int {
	named := map[string]bool{}

	for _, list := range [2][]Held{l.Held, l.Quarantined} {
		for _, h := range list {
			named[h.Process] = true
		}
	}

	delete(named, "") // a hold that no process caused

	return len(named)
}

func note(list []Held, h Held) []Held {
	list = append(list, h)

	return slices.Delete(list, 0, max(0, len(list)-MaxLosses))
}

func short(texts ...string) bool {
	for _, s := range texts {
		if len(s) > MaxTextLen {
			return false
		}
	}

	return true
}
