//go:build scenarios

package swarm_test

import (
	"math/rand/v2"
	"time"
)

// withCrashLoop gives some seeds a further rollout, during which the old nodes crash in turn. As the last step, it leaves
// the others of known seeds as they are.
func withCrashLoop(p plan) plan {
	if end := p.steps[len(p.steps)-1]; end.last || end.name == majorStep || end.name == retireStep {
		return p
	}

	if p.Nodes < 3 || !chance(rand.New(rand.NewPCG(p.seed, 1<<47)), 30) {
		return p
	}

	p.steps = append(p.steps, step{
		action: action{name: "fix", run: func(w *world) { w.rollout(w.nextRelease(), finish) }},
		fault:  &fault{name: "crash loop", strike: (*world).crashLoop},
	})

	return p
}

// crashLoop crashes the oldest machines in turn. One of them may stay down throughout, so that each further crash costs
// the quorum, and no leader lasts long enough to fence it.
func (w *world) crashLoop(r *rand.Rand) {
	const length = 3 * fenceAfter

	group := shuffled(r, w.machines[:min(w.Nodes, len(w.machines))])
	if len(group) > 1 && chance(r, 70) {
		w.crash(length, group[0])
		group = group[1:]
	}

	period := pick(r, 4*time.Second, 6*time.Second)

	for i := range int(length / period) {
		w.after(time.Duration(i)*period, func() { w.crash(1500*time.Millisecond, group[i%len(group)]) })
	}
}
