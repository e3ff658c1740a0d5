package autorollout_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/release/autorollout"
)

const stageTime = time.Minute

func policy() autorollout.Policy {
	return autorollout.Policy{Stages: rollout.DefaultStages(), StageTime: stageTime, Gates: []string{"errors"}}
}

// A world is a table in which release 1 owns the only shard. The node that joined last decides.
type world struct{ autorollout.View }

func newWorld(replicas int) *world {
	w := &world{autorollout.View{Table: ownership.New(), Policy: policy(), InPhase: stageTime, Observed: stageTime}}
	w.Table.Shards = make([]ownership.Shard, 1)

	for range replicas {
		w.join("1")
	}

	return w.own().note("releases", `{"verdicts":[{"release":"1","standing":"approved"}]}`)
}

func (w *world) note(key, value string) *world {
	w.Table.Notes = slices.DeleteFunc(w.Table.Notes, func(n ownership.Note) bool { return n.Key == key })
	w.Table.Notes = append(w.Table.Notes, ownership.Note{Key: key, Version: 1, Value: value})

	return w
}

func (w *world) join(release string) *world {
	w.Table.Index++
	w.Self, w.Settled = segue.NodeID{byte(w.Table.Index)}, w.Table.NextRevision()-1
	w.Table.Members[w.Self] = ownership.Member{
		Node: w.Self, Inc: segue.Incarnation(w.Table.Index), Start: w.Table.Index, Release: release, Hosting: true,
	}
	w.note(fmt.Sprint("automatic/", w.Table.Index), "automatic")

	if _, active := w.Table.Active(); active {
		w.Settled--
	}

	return w
}

func (w *world) own() *world {
	w.Table.Shards[0] = ownership.Shard{Owner: w.Self, OwnerInc: w.Table.Members[w.Self].Inc}

	return w
}

func (w *world) start(release string) *world {
	r := autorollout.Request(w.Table, release, policy())
	w.Table.Index++
	w.Table.Rollouts = append(w.Table.Rollouts, ownership.Rollout{
		Revision: w.Table.NextRevision(), Request: r.ID, From: "1", To: release, Stages: r.Stages, Gates: r.Gates,
		Phase: ownership.Gating, Since: w.Table.Index, Auto: r.Auto,
	})

	return w
}

func (w *world) end(phase ownership.Phase, message string) *world {
	ro, _ := w.Table.Active()
	ro.Phase = phase
	ro.Message = message
	ro.Aborted = strings.HasPrefix(message, "superseded")

	// A snapshot derives the facts of the message.
	var b bytes.Buffer
	if _, err := w.Table.WriteTo(&b); err != nil {
		panic(err)
	}

	s, err := ownership.Read(&b)
	if err != nil {
		panic(err)
	}

	w.Table.Rollouts = s.Rollouts

	return w
}

// replace completes a rollout and stops all nodes of other releases.
func (w *world) replace(from, to string) *world {
	w.join(to).start(to).own().end(ownership.Completed, "")
	w.Table.Rollouts[len(w.Table.Rollouts)-1].From = from
	maps.DeleteFunc(w.Table.Members, func(_ segue.NodeID, m ownership.Member) bool { return m.Release != to })

	return w
}

// finalize records that the after_finalize hook of the latest rollout has run.
func (w *world) finalize() *world {
	w.Table.Notes = append(w.Table.Notes, ownership.Note{
		Revision: w.Table.NextRevision() - 1, Key: "after_finalize", Version: 1, Value: `{"format":1,"state":"succeeded","started":1}`,
	})

	return w
}

func (w *world) judge(stage int, j rollout.Judgement) *world {
	ro, _ := w.Table.Active()
	ro.Stage, j.Revision = stage, ro.Revision
	w.Judgement = j

	return w
}

func (w *world) with(change func(*world)) *world {
	change(w)

	return w
}

func (w *world) decision() string {
	d := autorollout.Decide(&w.View)

	switch {
	case d.Hold.Rejected:
		return "rejected"
	case d.Hold.Reason == "":
		return "ready"
	}

	return [...]string{"wait", "start", "supersede", "next stage"}[d.Action]
}

func TestDecide(t *testing.T) {
	t.Parallel()

	var (
		pass   = rollout.Judgement{Verdict: gate.Pass}
		idle   = rollout.Judgement{Idle: true, Why: "too few turns"}
		silent = rollout.Judgement{Why: "no answer", Each: []gate.Opinion{{Why: "no answer"}}}

		canary    = func() *world { return newWorld(3).join("2").start("2") }
		withdraw  = func(w *world) { w.end(ownership.RolledBack, "no node of release 2 is left").join("2") }
		supersede = func(w *world) { w.join("3").end(ownership.RolledBack, "superseded with 3 by auto-rollout") }
		early     = func(w *world) { w.InPhase = stageTime / 2 }
		takenOver = func(w *world) { w.Observed = time.Second }
		noVoter   = func(w *world) { w.MissingVoter = "a" }
		late      = func(w *world) { w.Unchanged = 2 * time.Minute }
		strict    = func(w *world) { w.Policy.RequireData = true }
		fenceOld  = func(w *world) {
			for id, m := range w.Table.Members {
				m.Fenced = m.Release == "1"
				w.Table.Members[id] = m
			}
		}
		stopOld = func(w *world) {
			for id, m := range w.Table.Members {
				m.Draining = m.Release == "1"
				w.Table.Members[id] = m
			}
		}
	)

	for name, c := range map[string]struct {
		world *world
		want  string
	}{
		"scale-out":                 {newWorld(3).join("1"), "ready"},
		"new release":               {newWorld(3).join("2"), "start"},
		"shards from an early stop": {newWorld(3).with(func(w *world) { w.Table.Shards = append(w.Table.Shards, w.Table.Shards[0]) }).join("2").own(), "wait"},
		"older sibling prepares": {newWorld(3).join("2").with(func(w *world) {
			w.Table.Profiles = map[segue.NodeID]ownership.Profile{w.Self: {Unchecked: true}}
		}).join("2"), "wait"},

		"no verdict":                {canary(), "wait"},
		"verdict without a reason":  {canary().judge(0, rollout.Judgement{}), "wait"},
		"pass":                      {canary().judge(0, pass), "next stage"},
		"pass too early":            {canary().judge(0, pass).with(early), "wait"},
		"fail":                      {canary().judge(0, rollout.Judgement{Verdict: gate.Fail, Why: "errors"}), "wait"},
		"idle":                      {canary().judge(0, idle), "next stage"},
		"idle, a new evaluator":     {canary().judge(0, idle).with(takenOver), "wait"},
		"URL without data":          {canary().judge(0, silent), "wait"},
		"share reached":             {canary().judge(1, pass).with(early), "ready"},
		"share reached, idle":       {canary().judge(1, idle).with(early), "wait"},
		"share reached, a new node": {canary().judge(1, pass).join("2"), "next stage"},
		"paused":                    {canary().judge(1, pass).end(ownership.Paused, ""), "wait"},
		"old node restarts":         {canary().join("1"), "ready"},

		"missing voter, next stage":    {canary().judge(0, pass).with(noVoter), "next stage"},
		"missing voter, share reached": {canary().judge(1, pass).with(noVoter), "wait"},
		"missing voter, completed":     {canary().own().end(ownership.Completed, "").with(noVoter), "wait"},
		"missing voter, no old node":   {canary().own().end(ownership.Completed, "").with(stopOld).with(noVoter), "ready"},
		"missing voter, old node":      {canary().join("1").with(noVoter), "ready"},

		"completed with a held shard": {
			canary().with(func(w *world) { w.Table.Shards = append(w.Table.Shards, w.Table.Shards[0]) }).own().end(ownership.Completed, ""), "ready",
		},
		"failed":                        {canary().end(ownership.RolledBack, "errors").join("2"), "rejected"},
		"failed, back before the owner": {canary().end(ownership.RolledBack, "errors").join("2").with(stopOld), "rejected"},
		"failed, the last release left": {canary().end(ownership.RolledBack, "errors").join("2").with(stopOld).own(), "rejected"},

		"the old nodes are stopping":     {newWorld(3).with(stopOld).join("2"), "start"},
		"the old nodes are down":         {newWorld(3).with(fenceOld).join("2"), "wait"},
		"the old nodes stay down":        {newWorld(3).with(fenceOld).join("2").with(late), "start"},
		"they stay down, data required":  {newWorld(3).with(fenceOld).join("2").with(late).with(strict), "wait"},
		"they go down in a stage":        {canary().with(fenceOld), "wait"},
		"they stay down in a stage":      {canary().with(fenceOld).with(late), "ready"},
		"alone, early in its only stage": {canary().with(fenceOld).with(late).with(early), "wait"},
		"all nodes crashed":              {canary().end(ownership.RolledBack, ownership.Outage.Message("")).join("2"), "start"},

		"previous release":              {newWorld(1).replace("1", "2").join("1"), "start"},
		"stray node after the cleanup":  {newWorld(1).replace("1", "2").finalize().join("1"), "rejected"},
		"stray node two releases later": {newWorld(1).replace("1", "2").replace("2", "3").finalize().join("1"), "rejected"},
		"stray node with a new setting": {newWorld(1).replace("1", "2").finalize().join("1+cfg.b"), "rejected"},
		"cleanup by the release itself": {newWorld(1).replace("1", "2").finalize().replace("2", "3").join("2"), "start"},
		"new release after the cleanup": {newWorld(1).replace("1", "2").finalize().join("3"), "start"},
		"scale-out after a return":      {newWorld(1).replace("1", "2").finalize().replace("2", "1").join("1"), "ready"},

		"withdrawn":       {canary().with(withdraw), "start"},
		"withdrawn often": {canary().with(withdraw).start("2").with(withdraw).start("2").with(withdraw), "rejected"},
		"crashed":         {canary().with(func(w *world) { w.Table.Rollouts[0].Ledger.Restarts++ }).with(withdraw), "rejected"},

		"third release":                 {canary().join("3"), "supersede"},
		"joined during a rehearsal":     {newWorld(3).join("3").join("2").start("3").with(func(w *world) { w.Self = segue.NodeID{5} }), "supersede"},
		"superseded node restarts":      {canary().with(supersede).join("2"), "rejected"},
		"restarts during its successor": {canary().with(supersede).start("3").join("2"), "wait"},
		"returns after its successor":   {canary().with(supersede).start("3").own().end(ownership.Completed, "").join("2"), "start"},
		"outlives its successor":        {canary().with(supersede).start("3").own().join("2").end(ownership.Completed, ""), "rejected"},
		"older release came second": {
			newWorld(3).join("2").join("3").start("3").own().end(ownership.Completed, "").with(func(w *world) { w.Self = segue.NodeID{4} }), "rejected",
		},
	} {
		if got := c.world.decision(); got != c.want {
			t.Errorf("%s: %s, want %s: %+v", name, got, c.want, autorollout.Decide(&c.world.View))
		}
	}
}

func TestFullSurgeAddsNoStages(t *testing.T) {
	t.Parallel()

	w := newWorld(3).join("2").join("2").join("2")
	if got := autorollout.Request(w.Table, "2", policy()).Stages; !slices.Equal(got, rollout.DefaultStages()) {
		t.Errorf("stages = %v, want %v", got, rollout.DefaultStages())
	}
}

// Each new node can turn ready at its share, and every request is valid.
func TestStagesFitAnyNumberOfReplicas(t *testing.T) {
	t.Parallel()

	for _, replicas := range []int{1, 2, 3, 7, 100, 150} {
		w := newWorld(replicas).join("2")

		start, err := rollout.Start(w.Table, autorollout.Request(w.Table, "2", policy()), 0)
		if err != nil || len(start.Stages) > 100 {
			t.Fatalf("%d replicas: %d stages, %v", replicas, len(start.Stages), err)
		}

		for nodes := 1; nodes <= replicas; nodes++ {
			if share := max(1, 100*nodes/replicas); !slices.Contains(start.Stages, uint8(share)) {
				t.Errorf("%d replicas: stages %v lack %d%%", replicas, start.Stages, share)
			}
		}

		// Request IDs are stored in users' Raft logs.
		if want := fmt.Sprintf("auto/1/replicas=%d/stage-ms=60000/2", replicas); start.Request != want {
			t.Errorf("request ID = %q, want %q", start.Request, want)
		}
	}
}

func TestWaitingNodeShowsTheRehearsal(t *testing.T) {
	t.Parallel()

	const progress = "rehearsed 3 of 9 processes"

	w := newWorld(3).join("2")
	w.Table.Profiles = map[segue.NodeID]ownership.Profile{w.Self: {Unchecked: true, Preparing: progress}}

	if d := autorollout.Decide(&w.join("2").View); !strings.HasSuffix(d.Hold.Reason, "is preparing the rollout: "+progress) {
		t.Errorf("reason = %q", d.Hold.Reason)
	}
}

// Profiles travel with lease renewals. Without one, nodes that start together would each rehearse all processes.
func TestYoungerNodeAwaitsTheProfileOfAnOlderOne(t *testing.T) {
	t.Parallel()

	w := newWorld(3).join("2").named("older").join("2").named("younger")
	w.Table.Profiles = nil

	for seconds, want := range map[int]autorollout.Action{1: autorollout.Wait, 5: autorollout.Start} {
		w.Unchanged = time.Duration(seconds) * time.Second
		if d := autorollout.Decide(&w.View); d.Action != want {
			t.Errorf("%v after the join: %+v, want action %v", w.Unchanged, d, want)
		}
	}
}

func TestASuspendedNodeIsNoMissingReplica(t *testing.T) {
	t.Parallel()

	w := newWorld(3).join("2")
	first := w.Table.Members[w.Self]
	w.join("2").join("2").start("2").judge(1, rollout.Judgement{Verdict: gate.Pass})

	for fenced, want := range map[bool]string{false: "wait", true: "ready"} {
		first.Suspended, first.Fenced = true, fenced
		w.Table.Members[first.Node] = first

		if got := w.decision(); got != want {
			t.Errorf("with fenced %v, the decision is %q, want %q", fenced, got, want)
		}
	}
}
