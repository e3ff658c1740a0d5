//go:build scenarios || postgres

package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/orchestrator"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const (
	tick     = 250 * time.Millisecond
	patience = 3 * time.Minute
)

type pod struct {
	*seguetest.Node

	cfg   node.Config
	ready bool
	why   string // the body of the last probe
}

// A deployment runs the pods of a Kubernetes Deployment with maxUnavailable 0, and sends writes
// through those that are ready.
type deployment struct {
	*seguetest.Cluster

	t        *testing.T
	surge    int
	template node.Config
	pods     []*pod // oldest first, without those that got SIGTERM
	stopping []*pod
	launched int
	patience time.Duration

	equip   func(node.Config) node.Config // completes a pod's settings at each start
	disturb func()                        // runs in each step; optional
	paused  bool                          // the orchestrator neither creates nor terminates pods

	writesPerTick int
	writes        int
	acknowledged  [counterCount]int64
	rejected      int             // writes that a handler failed
	everReady     map[string]bool // by release
	oldUnready    map[string]bool // by release: a pod failed a probe while another release was desired
}

// simulateDeployment runs a test on a deployment of release 1.0.0 in which every counter exists.
func simulateDeployment(t *testing.T, surge int, test func(d *deployment)) {
	t.Helper()
	simulateFrom(t, good("1.0.0"), surge, test)
}

// simulateFrom is simulate with the configuration of the first release.
func simulateFrom(t *testing.T, first node.Config, surge int, test func(d *deployment)) {
	t.Helper()
	t.Parallel()
	simulateWith(t, first, surge, func(cfg node.Config) node.Config { return cfg }, test)
}

// simulateWith is simulateFrom with a function that completes the settings of each pod.
func simulateWith(t *testing.T, first node.Config, surge int, equip func(node.Config) node.Config, test func(d *deployment)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		d := &deployment{Cluster: testcluster.Volatile(seguetest.New(t)), t: t, surge: surge, template: first, equip: equip, everReady: map[string]bool{}}
		d.oldUnready, d.patience = map[string]bool{}, patience
		d.template.Voters = replicas

		d.WaitReady(d.launch(d.template).Node)

		for range replicas - 1 {
			d.WaitReady(d.launch(d.template).Node)
		}

		d.Advance(3 * time.Second) // until all vote
		d.writesPerTick = counterCount
		d.step()
		test(d)
		d.checkState()
	})
}

func (d *deployment) launch(cfg node.Config) *pod {
	d.launched++
	cfg.Name, cfg.BalanceAfter = fmt.Sprint("pod", d.launched), time.Second

	p := &pod{Node: d.Launch(d.equip(cfg)), cfg: cfg}
	d.pods = append(d.pods, p)

	return p
}

func (d *deployment) terminate(p *pod) {
	p.Terminate()
	d.pods = slices.DeleteFunc(d.pods, func(o *pod) bool { return o == p })
	d.stopping = append(d.stopping, p)
}

// crash kills a pod and restarts its container.
func (d *deployment) crash(p *pod) {
	d.Kill(p.Node)
	p.Node = d.Launch(d.equip(p.cfg))
	p.ready = false
	p.why = ""
}

func (d *deployment) of(release string) []*pod {
	return slices.DeleteFunc(slices.Clone(d.pods), func(p *pod) bool { return p.cfg.Release != release })
}

func (d *deployment) readyPods() []*pod {
	return slices.DeleteFunc(slices.Clone(d.pods), func(p *pod) bool { return !p.ready })
}

func (d *deployment) probe(p *pod) {
	if !slices.Contains(d.Nodes(), p.Node) {
		p.ready, p.why = false, "not running"

		return
	}

	req, _ := http.NewRequestWithContext(d.t.Context(), http.MethodGet, "http://"+p.Addrs().Ops+"/readyz", nil)

	resp, err := p.HTTPClient().Do(req)
	if err != nil {
		p.ready, p.why = false, err.Error()

		return
	}
	defer resp.Body.Close()

	body, _ := io.ReadAll(resp.Body)
	p.ready, p.why = resp.StatusCode == http.StatusOK, string(body)
	if p.ready {
		d.everReady[p.cfg.Release] = true
	}
}

func (d *deployment) status(p *pod) orchestrator.Status {
	return orchestrator.Status{Updated: p.cfg.Release == d.template.Release && p.cfg.ConfigRevision == d.template.ConfigRevision, Ready: p.ready}
}

// step probes, reconciles and writes once.
func (d *deployment) step() {
	d.t.Helper()

	for _, p := range d.pods {
		d.probe(p)

		if s := d.status(p); !s.Updated && !s.Ready {
			d.oldUnready[p.cfg.Release] = true
		}
	}

	plan := orchestrator.Reconcile(orchestrator.Deployment{Replicas: replicas, MaxSurge: d.surge}, d.pods, d.status)
	if d.paused {
		plan = orchestrator.Plan[*pod]{}
	}

	for _, p := range plan.Terminate {
		d.terminate(p)
	}

	for range plan.Create {
		d.launch(d.template)
	}

	if d.disturb != nil {
		d.disturb()
	}

	d.write()
	d.Advance(tick)
}

func (d *deployment) write() {
	d.t.Helper()

	ready := d.readyPods()

	for i := 0; i < d.writesPerTick && len(ready) > 0; i++ {
		d.writes++

		switch _, err := node.Ask[meter](d.t.Context(), ready[i%len(ready)].Node.Node, address(d.writes), "add", none{}); {
		case err == nil:
			d.acknowledged[d.writes%counterCount]++
		case strings.Contains(err.Error(), errBug.Error()):
			d.rejected++
		default:
			d.t.Fatalf("write to %s failed: %v", address(d.writes), err)
		}
	}
}

func (d *deployment) until(what string, done func() bool) {
	d.t.Helper()

	for deadline := time.Now().Add(d.patience); !done(); d.step() {
		if time.Now().After(deadline) {
			for _, p := range d.pods {
				d.t.Logf("%s: %s", p.Name(), p.why)
			}

			d.t.Fatalf("timed out waiting until %s; rollouts: %+v", what, d.ledger())
		}
	}
}

func (d *deployment) run(duration time.Duration) {
	d.t.Helper()

	end := time.Now().Add(duration)
	d.until("the time is over", func() bool { return time.Now().After(end) })
}

// finish waits until only ready pods of the template are left, and the others have exited cleanly.
func (d *deployment) finish() {
	d.t.Helper()

	d.until("the deployment is complete", func() bool {
		_, pending := orchestrator.Pending(d.pods, d.status)

		return !pending && len(d.pods) == replicas && len(d.Nodes()) == replicas
	})

	for _, p := range d.stopping {
		if err := d.Stop(p.Node); err != nil {
			d.t.Errorf("unclean exit: %v", err)
		}
	}

	d.stopping = nil
}

func (d *deployment) deploy(cfg node.Config) {
	d.t.Helper()

	d.template = cfg
	d.finish()
}

// operator returns the client of the pod that has run longest.
func (d *deployment) operator() *admin.Client {
	for _, n := range d.Nodes() {
		if slices.ContainsFunc(d.pods, func(p *pod) bool { return p.Node == n }) {
			return n.Admin()
		}
	}

	return d.pods[0].Admin()
}

// ledger returns the rollouts, oldest first.
func (d *deployment) ledger() []admin.Rollout {
	d.t.Helper()

	list, err := d.operator().Rollouts(d.t.Context())
	if err != nil {
		d.t.Fatal(err)
	}

	slices.Reverse(list)

	return list
}

// await waits until the latest rollout matches, and returns it.
func (d *deployment) await(what string, match func(admin.Rollout) bool) (ro admin.Rollout) {
	d.t.Helper()

	d.until("the rollout is "+what, func() bool {
		list := d.ledger()
		if len(list) > 0 {
			ro = list[len(list)-1]
		}

		return len(list) > 0 && match(ro)
	})

	return ro
}

func (d *deployment) awaitPhase(phase admin.Phase) admin.Rollout {
	d.t.Helper()

	return d.await(string(phase), func(ro admin.Rollout) bool { return ro.Phase == phase })
}

// checkLedger compares the rollouts, each as "FROM>TO PHASE".
func (d *deployment) checkLedger(want ...string) []admin.Rollout {
	d.t.Helper()

	list := d.ledger()

	var got []string

	for _, ro := range list {
		got = append(got, fmt.Sprintf("%s>%s %s", ro.From, ro.To, ro.Phase))

		if ro.Ledger.Lost > 0 || ro.Ledger.Quarantined > 0 {
			d.t.Errorf("rollout %d lost or left processes: %+v", ro.Revision, ro.Ledger)
		}
	}

	if !slices.Equal(got, want) {
		d.t.Fatalf("ledger = %q, want %q\n%+v", got, want, list)
	}

	return list
}

// checkNeverReady restarts the template's pods, by a crash and by eviction, and requires that none
// was ever ready, that each gives the reason, and that the old pods stayed ready.
func (d *deployment) checkNeverReady(reason string) {
	d.t.Helper()

	release := d.template.Release

	for _, restart := range []func(*pod){func(*pod) {}, d.crash, d.terminate} {
		restart(d.of(release)[0])
		d.until("the pods report "+reason, func() bool {
			pods := d.of(release)

			return len(pods) == d.surge && !slices.ContainsFunc(pods, func(p *pod) bool { return !strings.Contains(p.why, reason) })
		})
		d.run(2 * time.Second)
	}

	if d.everReady[release] || len(d.of("1.0.0")) != replicas {
		d.t.Errorf("release %s was ready: %v; %d old pods are left", release, d.everReady[release], len(d.of("1.0.0")))
	}

	if d.oldUnready["1.0.0"] {
		d.t.Error("an old pod failed a probe")
	}
}

// checkState requires each counter to hold exactly the acknowledged writes.
func (d *deployment) checkState() {
	d.t.Helper()

	for i, want := range d.acknowledged {
		if got, err := node.Ask[meter](d.t.Context(), d.readyPods()[0].Node.Node, address(i), "get", none{}); err != nil || got.N != want {
			d.t.Errorf("%s = %d, %v; want %d", address(i), got.N, err, want)
		}
	}
}

// leader returns the pod that leads, nil during an election.
func (d *deployment) leader() *pod {
	status, err := d.operator().Status(d.t.Context())
	if err != nil && !errors.Is(err, context.Canceled) {
		d.t.Fatal(err)
	}

	for _, p := range d.pods {
		if status.Leader == p.Name().String() {
			return p
		}
	}

	return nil
}

// shardsOf counts the shards of each node.
func (d *deployment) shardsOf() map[string]int {
	members, err := d.operator().Members(d.t.Context())
	if err != nil {
		d.t.Fatal(err)
	}

	counts := map[string]int{}
	for _, m := range members {
		counts[m.Node] += m.Shards
	}

	return counts
}
