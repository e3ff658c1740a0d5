//go:build scenarios

package swarm_test

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/node"
)

const (
	crashLoopFault = "crash loop"

	// A crash counts against an activation hook for this long: two seconds, and the write that clears the probation.
	probationTime = 2*time.Second + 100*time.Millisecond
)

// withCrashLoop gives some seeds a further rollout, during which the old nodes crash in turn. As the last step, it leaves
// the others of known seeds as they are.
func withCrashLoop(p plan) plan {
	if p.steps[len(p.steps)-1].final() {
		return p
	}

	if p.Nodes < 3 || !chance(rand.New(rand.NewPCG(p.seed, 1<<47)), 30) {
		return p
	}

	p.steps = append(p.steps, step{
		name: "fix", run: func(w *world) { w.rollout(w.nextRelease(), finish) },
		fault: &fault{name: crashLoopFault, strike: (*world).crashLoop},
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

// TestKillsDuringProbation aims a crash loop at one sound activation hook, which few seeds do by chance.
func TestKillsDuringProbation(t *testing.T) {
	p := plan{
		seed:    1,
		release: release{version: 1, storage: noStore},
		Nodes:   3, Shards: 2, Level: node.DurabilitySync, Mirrors: true, Hooks: true,
		steps: []step{
			{
				name: "await mirrors", run: (*world).awaitMirrors,
				fault: &fault{name: crashLoopFault, strike: func(w *world, _ *rand.Rand) { w.chaseHook("b") }},
			},
			{name: "require a fix", run: func(w *world) {
				if w.release.serial == 0 {
					w.fatalf("no fix", "the first release still serves, so the kills have disabled no hook")
				}
			}},
		},
	}

	cryptotest.SetGlobalRandom(t, p.seed)
	synctest.Test(t, func(t *testing.T) { simulate(t, p, new(blockCensus)) })
}

// chaseHook kills the owner of a plain account, and then the next two nodes that run its activation hook.
func (w *world) chaseHook(key string) {
	const (
		kills  = 3
		length = 40 * time.Second
		period = 500 * time.Millisecond
	)

	for i := range int(length / period) {
		w.after(time.Duration(i)*period, func() {
			within := probationTime
			if i == 0 {
				within = time.Since(w.journal.began)
			}

			for _, m := range w.machines {
				if w.step.kills < kills && m.run != nil && slices.Contains(m.run.activations.recent(within), key) {
					w.crash(1500*time.Millisecond, m)
				}
			}
		})
	}
}

// fixDisabledHooks rolls out another release if the log names a disabled activation hook, as the runbook says. A kill during
// a hook's probation looks like a crash that the hook has caused, so a crash loop can disable a sound one. That takes two
// such kills: one while all suspects run together, and one while the hook runs alone.
func (w *world) fixDisabledHooks() {
	blamable := func(key string) bool { return slices.Contains(w.interrupted[slices.Index(w.interrupted, key)+1:], key) }
	if !slices.ContainsFunc(w.interrupted, blamable) {
		return
	}

	serving := slices.Clone(w.machines) // the step's own rollout has fixed what retired machines have logged

	w.await("a healthy cluster or a disabled hook", func() error {
		if len(w.journal.disabledHooks(serving)) > 0 {
			return nil
		}

		return w.healthy()
	})

	if len(w.journal.disabledHooks(serving)) == 0 {
		return
	}

	w.notef("fix the disabled activation hooks")
	w.rollout(w.nextRelease(), finish)

	for _, key := range w.journal.disabledHooks(serving) {
		if !blamable(key) {
			w.fatalf("needless blame", "the activation hook of plain/%s was disabled, although fewer than two kills hit its probation", key)
		}
	}
}

var disabledHook = regexp.MustCompile(`machine=(\S+) process=plain/(\S+) step=activate err="its activation hook is disabled`)

// disabledHooks returns the keys of the plain accounts whose activation hook one of the machines has logged as disabled.
func (j *journal) disabledHooks(machines []*machine) (keys []string) {
	j.mu.Lock()
	defer j.mu.Unlock()

	for _, match := range disabledHook.FindAllSubmatch(j.log.Bytes(), -1) {
		if slices.ContainsFunc(machines, func(m *machine) bool { return m.name == string(match[1]) }) {
			keys = append(keys, string(match[2]))
		}
	}

	slices.Sort(keys)

	return slices.Compact(keys)
}

// An activationLog lists the activation hooks of plain accounts that one run has called.
type activationLog struct {
	mu    sync.Mutex
	calls []activation
}

type activation struct {
	key string
	at  time.Time
}

func (l *activationLog) add(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.calls = append(l.calls, activation{key, time.Now()})
}

// recent returns the keys of the hooks that were called within the given time.
func (l *activationLog) recent(within time.Duration) (keys []string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, a := range l.calls {
		if time.Since(a.at) <= within {
			keys = append(keys, a.key)
		}
	}

	slices.Sort(keys)

	return slices.Compact(keys)
}
