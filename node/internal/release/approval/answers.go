package approval

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

// Rejection returns the failure of the gate "answers" that keeps this node from serving some kinds, or the zero value.
func (g *Guard) Rejection(t *ownership.Table) answers.Rejection {
	r := answers.RejectionOf(t, g.Release)
	if r.Revision == 0 || rights.Read(t).Recorded(g.Release).Allowed || (r.Unlisted && g.passed.Load()) {
		return answers.Rejection{}
	}

	return r
}

// Pass notes that the node has passed the gate by itself, which no log entry announces.
func (g *Guard) Pass() {
	g.passed.Store(true)
	g.Cluster.Table(g.followAnswers)
}

// Passed reports whether [Guard.Pass] was called.
func (g *Guard) Passed() bool { return g.passed.Load() }

// followAnswers withholds the rejected kinds, so that their calls wait instead of getting wrong answers.
func (g *Guard) followAnswers(t *ownership.Table) {
	g.mu.Lock()
	defer g.mu.Unlock()

	r, before := g.Rejection(t), g.rejection.Load()

	switch {
	case r.Revision == 0:
		g.rejection.Store(nil)
		g.Host.Withhold(kind.WrongAnswers, nil)
	case before == nil || r.Revision != before.Revision || r.Unlisted != before.Unlisted:
		why := r.Explain(g.Release)
		g.Log.Warn("release gives other answers; this node runs no handlers of the affected kinds", "kinds", r.Kinds, "reason", why)
		g.rejection.Store(new(r))
		g.Host.Withhold(kind.WrongAnswers, &kind.Withholding{Kinds: r.Kinds, Why: fmt.Errorf("%s: %w", why, segue.ErrRetry)})
	}
}

// Describe adds a rejection to the node's profile, so that drains avoid the node.
func (g *Guard) Describe(p *ownership.Profile) {
	if r := g.rejection.Load(); r != nil {
		p.Unchecked, p.Rejected = true, r.Explain(g.Release)
	}
}
