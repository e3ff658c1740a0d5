package gates

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/release/resources"
)

const (
	interval    = time.Second     // between evaluations
	peerTimeout = 3 * time.Second // for a member's statistics or verdict
)

// A watcher is the state of [Evaluator.Run].
type watcher struct {
	ev      *Evaluator
	events  *cluster.Follower
	crashes *crashLog
	current *watched // nil before the first rollout
}

// watched is the state for one rollout.
type watched struct {
	judgement   rollout.Judgement
	totals      totals
	observation gate.Observation
	evaluation  *evaluation
	sampler     sampler
	detours     detours
	unfit       map[segue.Incarnation]bool // members that lack the credentials for a gate's URL
	ended       bool
	observedMS  int64 // time covered by the samples that this node took itself

	updated   int64     // time of the rollout's last change of phase or stage, in Unix milliseconds
	updatedAt time.Time // when this node saw that change
	copied    int64     // the value of updated when followPairing last succeeded
}

// mayExtend reports whether the bake may still be extended to count runs.
func (c *watched) mayExtend(ro *ownership.Rollout) bool {
	return c.evaluation.pairing != nil && !progressOf(ro, time.Since(c.updatedAt)).Overdue
}

// wait returns after one interval, and reports false if ctx is done. It returns at once when a rollout starts,
// because turns count only from the first sample on. It also does when a rollback begins, so that this node's
// status shows the failed gate without delay.
func (w *watcher) wait(ctx context.Context) bool {
	waiting, cancel := context.WithTimeout(ctx, interval)
	defer cancel()

	for waiting.Err() == nil {
		events, _ := w.events.Next(waiting)
		for i := range events {
			w.crashes.apply(&events[i])
			if events[i].Type == history.RolloutStarted || (events[i].Type == history.RolloutPhase && w.rollingBack()) {
				cancel()
			}
		}
	}

	return ctx.Err() == nil
}

func (w *watcher) rollingBack() bool {
	ro, _ := w.ev.view()

	return ro.Back() || ro.Phase == ownership.RolledBack
}

func (w *watcher) tick(ctx context.Context) {
	ro, members := w.ev.view()
	w.crashes.seed(members)

	if w.current == nil || w.current.judgement.Revision != ro.Revision {
		if ro.Revision == 0 {
			return
		}

		w.begin(&ro)
	}

	c := w.current
	leader, _, led := w.ev.Cluster.Leader()

	if c.ended || !led {
		return
	}

	c.ended = ro.Phase.Ended()
	if c.updated != ro.Updated {
		c.updated, c.updatedAt = ro.Updated, time.Now()
	}

	if c.ended {
		w.setPairing(nil) // frees the per-shard counts; this last tick only fetches the final verdict
	}

	switch {
	case w.copyVerdict(ctx, &ro, leader, members):
		c.sampler = sampler{}
	case !c.ended:
		w.evaluate(ctx, &ro, members)

		if leader != w.ev.Cluster.ID() {
			w.advance(ctx)
		}
	}

	w.shareBaseline(&ro)
}

// shareBaseline tells the counters of a new node what the old release serves.
func (w *watcher) shareBaseline(ro *ownership.Rollout) {
	if p := w.current.evaluation.pairing; p != nil && ro.To == w.ev.Release {
		w.ev.Routes.Replace(p.comparison.Served(), p.files)
	} else {
		w.ev.Routes.Replaced()
	}
}

func (w *watcher) begin(ro *ownership.Rollout) {
	w.current = &watched{
		judgement: rollout.Judgement{Revision: ro.Revision}, unfit: map[segue.Incarnation]bool{},
		evaluation: newEvaluation(ro, w.ev.prober()),
	}
	w.ev.declines.Store(slices.ContainsFunc(w.current.evaluation.gates, w.ev.prober().lacksCredentials))
	w.ev.store(w.current.judgement, totals{})

	if slices.ContainsFunc(w.current.evaluation.gates, gate.Gate.CountsTurns) {
		w.setPairing(newPairing(ro.Revision, w.ev.askRuns))
	} else {
		w.setPairing(nil)
	}
}

func (w *watcher) setPairing(p *pairing) {
	w.current.evaluation.pairing = p
	w.ev.pairing.Store(p)
}

// followPairing copies the baseline, the old release's runs by shard, from the evaluating node after each change
// of phase or stage.
func (w *watcher) followPairing(ctx context.Context, evaluator segue.NodeID) {
	c := w.current

	p := c.evaluation.pairing
	if p == nil {
		return
	}

	// Forget the last readings. If this node evaluates again, it would otherwise count all runs since then as one
	// sample.
	clear(p.last)
	clear(p.endings.last)

	if o := c.totals.Overview; o != nil {
		p.inherit(o)
	}

	if c.copied != c.updated && p.copyBaseline(ctx, evaluator) {
		c.copied = c.updated
	}
}

func (w *watcher) readEvents(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	cancel() // do not wait for more

	for events, _ := w.events.Next(ctx); len(events) > 0; events, _ = w.events.Next(ctx) {
		for i := range events {
			w.crashes.apply(&events[i])
		}
	}
}

// copyVerdict fetches the results of the evaluating node. It reports false if this node must evaluate.
func (w *watcher) copyVerdict(ctx context.Context, ro *ownership.Rollout, leader segue.NodeID, members []member) bool {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	c := w.current

	list := candidates(members, leader)

	for i, m := range list {
		// If no node has credentials for all gate URLs, the leader evaluates the gates that it can.
		lastResort := i == len(list)-1 && m.Node == leader

		switch self := m.Node == w.ev.Cluster.ID(); {
		case self && (lastResort || !w.ev.declines.Load()):
			return false
		case self, c.unfit[m.Inc] && !lastResort:
			continue
		}

		r, err := OpGates.Ask(ctx, w.ev.Peers, m.Node, &VerdictRequest{})

		switch {
		case err != nil && ro.Judged() && len(ro.Gates) > 0: // an outdated pass must not start the next stage
			c.judgement = rollout.Judgement{
				Revision: ro.Revision, Why: "node " + m.Name + ", which evaluates the gates, is not responding",
				Holds: c.mayExtend(ro),
			}
		case err != nil:
		case !lastResort && r.Declines && r.Revision == ro.Revision:
			c.unfit[m.Inc] = true

			continue
		case r.Revision == ro.Revision:
			c.judgement, c.totals = r.judgement(), r.Totals
			c.observation.Advance(c.totals.Old.turns(), c.totals.New.turns())
			w.followPairing(ctx, m.Node)

			if o := c.totals.Overview; o != nil {
				c.evaluation.usage = resources.Monitor{Summary: o.Usage}
			}
		}

		w.ev.store(c.judgement, c.totals)

		return true
	}

	return true
}

// evaluate samples the members and runs the gates. After the bake and during a rollback it keeps the last verdict.
func (w *watcher) evaluate(ctx context.Context, ro *ownership.Rollout, members []member) {
	c := w.current
	members = slices.DeleteFunc(members, func(m member) bool { return !m.Hosting })

	var sampling sync.WaitGroup

	if p := c.evaluation.pairing; p != nil && ro.Phase <= ownership.Baking {
		w.ev.Cluster.Table(func(t *ownership.Table) {
			p.delayed = c.detours.delay(t, ro)
			p.endings.locate(t, ro)
		})
		sampling.Go(func() { p.sample(ctx, ro, members, time.Since(c.updatedAt)) })
	}

	request := &TurnsRequest{Collect: ro.Phase <= ownership.Baking && c.evaluation.judgesResources() && c.evaluation.usage.NeedsHeap()}

	// The reading of a member that fails to answer is nil.
	readings, _ := peer.All(ctx, members, func(ctx context.Context, _ int, m member) (*TurnsResponse, error) {
		return w.ev.turnsOf(ctx, m.Node, request)
	})
	dropLaterRuns(ro.From, members, readings)

	sampling.Wait()

	before := c.totals.ElapsedMS
	c.totals = c.sampler.add(c.totals, ro, members, readings, time.Now())
	c.observedMS += c.totals.ElapsedMS - before
	c.totals.Step, c.totals.ObservedMS = stepOf(ro), c.observedMS
	c.observation.Advance(c.totals.Old.turns(), c.totals.New.turns())

	if ro.Phase <= ownership.Baking {
		c.evaluation.sampleUsage(ro, members, readings, time.Duration(c.totals.ElapsedMS)*time.Millisecond)
		w.judge(ctx, ro, members, readings)
		c.totals.Overview = c.evaluation.overview()
	}

	w.ev.store(c.judgement, c.totals)
}

// dropLaterRuns discards the readings of old nodes whose restart is not in the table yet, because the crashes gate would take those
// nodes for survivors. New nodes keep theirs, because their silence would pause the rollout.
func dropLaterRuns(old string, members []member, readings []*TurnsResponse) {
	for i, m := range members {
		if r := readings[i]; r != nil && m.Release == old && r.Start != m.Start {
			readings[i] = nil
		}
	}
}

// judge runs the gates, if the rollout has any.
func (w *watcher) judge(ctx context.Context, ro *ownership.Rollout, members []member, readings []*TurnsResponse) {
	if len(ro.Gates) == 0 {
		return
	}

	c := w.current
	silent := ""

	for i, m := range members {
		if readings[i] == nil && m.owner && m.Release == ro.To {
			silent = m.Name
		}
	}

	w.readEvents(ctx)
	w.crashes.observe(&c.observation, ro, members, readings)

	if p := c.evaluation.pairing; p != nil {
		w.ev.Cluster.Table(func(t *ownership.Table) { p.waive(ro, acceptedFor(t, ro.To)) })

		if added, known := w.ev.Catalogs.AddedHandlers(ro.From, ro.To); known { // a catalog leaves with its last node
			p.added = added
		}
	}

	w.ev.Cluster.Table(func(t *ownership.Table) {
		if stored, ok := t.Rollout(ro.Revision); ok {
			c.evaluation.stage = notes.OrderOf(t, stored).Stages[ro.Stage]
		}
	})

	j := c.evaluation.evaluate(ctx, ro, &c.observation, silent)
	if j.Verdict == gate.Fail && ro.Judged() {
		j.Why = w.ev.offer(ctx, ro.Revision, c.evaluation.regressions(), j.Why)
	}

	// A node that has taken over lacks the evidence of its predecessor, and the runs in between.
	if c.observedMS < min(c.totals.ElapsedMS, settleTime.Milliseconds()) && c.mayExtend(ro) {
		j.Holds = true
	}

	if j.Verdict != c.judgement.Verdict {
		w.ev.Log.InfoContext(ctx, "gate verdict changed", "rollout", ro.Revision, "verdict", j.Verdict.String(), "reason", j.Why)
	}

	c.judgement = j
}

// advance proposes the commands that follow from the verdict. The leader would act on it only after its next copy.
func (w *watcher) advance(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	c := w.current

	var cmds []ownership.Command

	w.ev.Cluster.Table(func(t *ownership.Table) {
		if ro, ok := t.Active(); ok && ro.Updated == c.updated {
			cmds = rollout.Judge(t, c.judgement, c.updated+time.Since(c.updatedAt).Milliseconds())
		}
	})

	for _, cmd := range cmds {
		if _, err := w.ev.Cluster.Propose(ctx, cmd); err != nil {
			w.ev.Log.DebugContext(ctx, "failed to propose the gate verdict; will retry", "err", err)
		}
	}
}
