package protocol

import (
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// play takes the steps of a script, and lets the cluster proceed by itself until each is possible. A step in parentheses
// is awaited but not taken.
func (s *site) play(t *testing.T, script string) {
	t.Helper()

	for name := range strings.SplitSeq(script, "; ") {
		for {
			steps := append(s.progress(), s.disturbances()...)

			if i := slices.IndexFunc(steps, func(step siteStep) bool { return step.name == strings.Trim(name, "()") }); i >= 0 {
				if name[0] != '(' {
					steps[i].do(s)
				}

				break
			}

			if !s.proceed() {
				t.Fatalf("the step %q never becomes possible", name)
			}
		}
	}
}

func (s *site) proceed() bool {
	s.check(false)

	steps := s.progress()
	if len(steps) > 0 {
		steps[0].do(s)
	}

	return len(steps) > 0
}

// expect lets the cluster come to rest. The victim must then be intact, or else refused until its recorded loss is accepted.
func (s *site) expect(t *testing.T, intact bool) {
	t.Helper()

	for busy := true; busy; {
		busy = s.proceed()
	}

	want := segue.ErrProcessLost.Code()
	if intact {
		want = ""
	}

	if _, refusal := s.probe(victim); refusal != want || intact != (len(s.log.Table.Unaccepted()) == 0) {
		t.Errorf("the victim is refused with %q, want %q; losses: %+v", refusal, want, s.log.Table.Losses)
	}

	s.accept()
	s.check(true)

	if s.violation != "" {
		t.Error(s.violation)
	}
}

func TestProcessDroppedOnEachWayIn(t *testing.T) {
	t.Parallel()

	const (
		local, shared = ownership.StorageLocal, ownership.StorageShared

		takeover = "B DROPS the victim; A CRASHES; A expires; recover"
		saved    = "A STOPS without a drain; A LOSES the saved victim"
		stored   = "A CRASHES; A LOSES the saved victim"
	)

	for name, c := range map[string]struct {
		plan   restartPlan
		script string
		intact bool
	}{
		"before the roster":         {script: "A DROPS the victim"},
		"before the commit":         {plan: restartPlan{storage: local}, script: "B DROPS the victim; abort", intact: true},
		"commit":                    {script: "(commit); B DROPS the victim"},
		"abort":                     {script: "A cuts over p/1; A DROPS the victim; B CRASHES; abort"},
		"recovery by a target":      {script: takeover},
		"recovery, shared store":    {plan: restartPlan{storage: shared}, script: takeover, intact: true},
		"mirror":                    {plan: restartPlan{pair: true}, script: "commit; " + takeover},
		"mirror, shared store":      {plan: restartPlan{pair: true, storage: shared}, script: "commit; " + takeover, intact: true},
		"reassignment":              {script: "A CRASHES; A expires; reassign"},
		"checkpoint":                {script: saved},
		"embedded store":            {plan: restartPlan{storage: local}, script: stored},
		"shared store":              {plan: restartPlan{storage: shared}, script: stored + "; A expires"},
		"quarantine begins":         {plan: restartPlan{misfit: true}, script: "(quarantine); A DROPS the victim"},
		"quarantine, checkpoint":    {plan: restartPlan{misfit: true}, script: "commit; " + saved},
		"quarantine, embedded":      {plan: restartPlan{misfit: true, storage: local}, script: "commit; " + stored},
		"quarantine, shared store":  {plan: restartPlan{misfit: true, storage: shared}, script: "commit; " + stored},
		"quarantine ends":           {plan: restartPlan{misfit: true, pair: true}, script: "commit; A DROPS the victim; B CRASHES"},
		"quarantine ends by a move": {plan: restartPlan{misfit: true}, script: "commit; (commit); B DROPS the victim"},
		"former mirror": {
			plan:   restartPlan{pair: true, storage: local},
			script: "commit; A CRASHES; B CRASHES; B LOSES the saved victim; B restarts; A expires; reassign",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			c.plan.kinds, c.plan.faults = "scdm", 3

			s := newSite(&c.plan)
			s.play(t, c.script)
			s.expect(t, c.intact)
		})
	}
}

func TestProcessDroppedByAStandby(t *testing.T) {
	t.Parallel()

	for drops, want := range map[bool]frame.FrameKind{false: frame.KindConfirm, true: frame.KindClose} {
		p := newPair(t)
		r := p.target

		p.atTarget(func(out *Effects) {
			r.Applied(view.View{Index: 2, Owner: pairSource, Epoch: 1, Mirror: peer(nodeC), MirrorSession: 4, LastSession: 4}, p.at, out)
			r.StandBy(view.Session{ID: 5, From: pairSource, To: pairTarget, Pair: true}, out)
			r.Frame(&frame.Frame{Kind: frame.KindFlip, Session: 5, Process: donor, Exists: true, Record: encode(nil, 0)}, p.at, out)

			if drops {
				r.remove(donor)
			}

			r.Frame(&frame.Frame{Kind: frame.KindClose, Session: 5}, p.at, out)
		})

		if got := p.back[len(p.back)-1].Kind; got != want || r.MayAdopt() == drops {
			t.Errorf("dropped: %t: the standby answers %s, want %s; it may adopt the shard: %t", drops, got, want, r.MayAdopt())
		}
	}
}

func TestProcessDroppedByAFetch(t *testing.T) {
	t.Parallel()

	s := newSite(&restartPlan{storage: ownership.StorageLocal})
	s.dropSaved(nodeA)

	s.on(nodeA, 0, func(r *Replica, at Moment, out *Effects) {
		var fetch Fetch

		r.cfg.Storage.Fetch = func(f Fetch) { fetch = f }
		r.Passivate(&Barrier{}, at, func(c *Candidate) bool { return c.Process == victim })
		r.Request(victim, &record.Request{}, 2, at, out)
		r.Fetched(fetch, nil, at, out)
	})

	s.crash(nodeA) // the node crashes before it has reported the loss
	s.expect(t, false)
}

// A repair deletes the stored processes that are not in memory, so it must not trust a replica that has dropped one.
func TestProcessDroppedBeforeARepair(t *testing.T) {
	t.Parallel()

	s := newSite(&restartPlan{storage: ownership.StorageShared})
	s.drop(nodeA)
	s.on(nodeA, 0, (*Replica).Rewound)
	s.play(t, "A reports a loss")

	if ver, refusal := s.probe(victim); ver != s.acked[1] || len(s.disks[0].chains[1]) == 0 {
		t.Errorf("the victim has version %d and the refusal %q, want its stored state", ver, refusal)
	}
}

// An operator may accept a loss before its reporter has read the record back.
func TestAcceptanceOvertakesAReport(t *testing.T) {
	t.Parallel()

	s := newSite(&restartPlan{kinds: "c", faults: 1})
	s.play(t, "(A cuts over p/1); A CRASHES; (B reports a loss)")
	s.commit(ownership.ReportLoss{Shard: ownership.ShardEpoch{Epoch: s.log.States[0].Epoch}, Count: 1, Names: []string{victim.String()}})
	s.accept()
	s.on(nodeB, 0, (*Replica).Recorded)
	s.expect(t, false)
}

// The leader's process count is 0 for a shard whose only entries mark lost processes. The heir must still refuse calls.
func TestHeirWithoutTheMarksOfALoss(t *testing.T) {
	t.Parallel()

	p := newPair(t)
	v := view.View{Index: 2, Owner: pairSource, Epoch: 1, Session: view.Session{ID: 5, From: pairSource, To: pairTarget}, LastSession: 5}

	p.atTarget(func(out *Effects) {
		p.target.Applied(v, p.at, out)
		p.target.Frame(&frame.Frame{Kind: frame.KindHello, Session: 5}, p.at, out)
		p.target.Applied(view.View{Index: 3, Owner: pairTarget, Epoch: 3, LastSession: 5, Recovered: true, Unaccepted: true}, p.at, out)
		p.target.Request(donor, &record.Request{}, 1, p.at, out)
	})

	if e := p.take(&p.given, EffectRefuse); e.Refusal != segue.ErrProcessLost.Code() {
		t.Errorf("refused with %s, want %s", e.Refusal, segue.ErrProcessLost.Code())
	}
}
