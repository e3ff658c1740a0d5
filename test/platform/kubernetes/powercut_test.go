//go:build kubernetes && linux

package kubernetes_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/text/releasename"
)

// A powerCut turns off the machine of the Raft leader until Kubernetes has noticed its loss.
type powerCut struct {
	release string      // the release that is being rolled out, unless stage is 0
	stage   int         // the stage of the rollout in which the power fails
	phase   admin.Phase // Default: the beginning of the stage, when its shards move.
	forGood bool        // the machine is then deleted; otherwise it returns with its pods
}

func TestMachineLostAtRestAndEarlyInARollout(t *testing.T) {
	t.Parallel()

	loseMachines(t,
		powerCut{release: first},
		powerCut{release: second, stage: 1, phase: admin.Gating},
		powerCut{release: third, stage: 2, phase: admin.Gating, forGood: true})
}

func TestMachineLostLateInARollout(t *testing.T) {
	t.Parallel()

	loseMachines(t,
		powerCut{release: second, stage: 3},
		powerCut{release: third, stage: 3, phase: admin.Baking, forGood: true})
}

func loseMachines(t *testing.T, cuts ...powerCut) {
	t.Helper()

	p := newPool(t, 3)
	i := install(t, append(p.flags(), "--set", "settings.rollout-stage-time=10s,settings.rollout-bake=20s")...)
	tr := i.write()

	var outages []outage

	for _, c := range cuts {
		victim := p.machine(i.leaderMachine())

		if c.stage > 0 {
			i.upgrade(c.release)
			i.awaitStage(c)
		}

		o := outage{cut: c, began: time.Now()}

		victim.cutPower(t)

		o.pods = where(i.pods(), func(p pod) bool { return p.Spec.NodeName == victim.name })
		i.logf("%s has lost its power, with %v", victim.name, o.pods)

		o.removed = i.awaitRemovalFromService(victim)
		outages = append(outages, o)

		if c.forGood {
			victim.deleteNode(t)
		} else {
			victim.restorePower(t)
		}

		i.awaitSettled(c.release)
	}

	tr.verify()

	for _, o := range outages {
		t.Log(o.report(tr))
	}

	for _, v := range tr.failed() {
		if !slices.ContainsFunc(outages, func(o outage) bool { return o.explains(v) || o.outlasted(v) }) {
			t.Errorf("a request failed that was not sent to a machine without power: %v", v)
		}
	}
}

func (i *installation) awaitStage(c powerCut) {
	i.t.Helper()

	p, err := i.readyPod()
	fleettest.Must(i.t, err)

	fleettest.Until(i.t, fleet.Poller{Timeout: patience, Interval: 200 * time.Millisecond}, "the rollout is in its stage", func() error {
		s, err := ask(p, (*admin.Client).Status)
		if err != nil {
			return err
		}

		ro := s.Rollout
		if ro == nil || releasename.Version(ro.To) != c.release || ro.Stage != c.stage || (c.phase != "" && ro.Phase != c.phase) {
			return fmt.Errorf("the latest rollout is %+v", ro)
		}

		i.logf("the rollout is %s in stage %d, and %d shards are moving", ro.Phase, ro.Stage, s.Shards.Moving)

		return nil
	})
}

// leaderMachine returns the name of the machine on which the Raft leader runs.
func (i *installation) leaderMachine() (name string) {
	i.t.Helper()

	i.await("the leader is known", func() error {
		p, err := i.readyPod()
		if err != nil {
			return err
		}

		members, err := ask(p, (*admin.Client).Members)

		n := slices.IndexFunc(members, func(m admin.Member) bool { return m.Raft == admin.RaftLeader && m.Machine != "" })
		if n < 0 {
			return errors.Join(err, fmt.Errorf("the members are %+v", members))
		}

		name = members[n].Machine

		return nil
	})

	return name
}

// awaitRemovalFromService returns the time at which kube-proxy no longer chose the pods of a machine.
func (i *installation) awaitRemovalFromService(m *machine) time.Time {
	i.t.Helper()

	i.await("the pods of "+m.name+" are unready", func() error {
		if ready := where(i.pods(), func(p pod) bool { return p.Spec.NodeName == m.name && p.ready() }); len(ready) > 0 {
			return fmt.Errorf("%v are ready", ready)
		}

		return nil
	})

	i.await("kube-proxy has removed them", func() error {
		rules := i.run("nft", "list", "table", "ip", "kube-proxy")
		if strings.Contains(rules, strings.TrimSuffix(m.subnet(), "0/24")) {
			return fmt.Errorf("its rules are %s", rules)
		}

		return nil
	})

	return time.Now()
}

// An outage is the effect of a power cut. The addresses of its pods are not used again, even if the machine returns.
type outage struct {
	cut     powerCut
	pods    []pod
	began   time.Time
	removed time.Time // when the pods were removed from the Service
}

// explains reports whether a request got no response because Kubernetes sent it to a pod that the outage ended. That also
// happens for two minutes after the removal, if a connection reuses the port of one that the kernel still tracks.
func (o outage) explains(v visit) bool {
	return v.err != nil && v.status == 0 && v.ended.After(o.began) &&
		slices.ContainsFunc(o.pods, func(p pod) bool { return p.Status.PodIP == v.podIP })
}

// outlasted reports whether a running node gave up a request while it waited for the lost owner to be fenced. The shards
// of an owner that dies while it replaces their mirrors wait that long; see docs/internals/mirrors.md.
func (o outage) outlasted(v visit) bool {
	return o.cut.stage > 0 && v.err != nil && v.status != 0 && v.took() >= callTimeout && v.ended.After(o.began) && v.sent.Before(o.removed)
}

func (o outage) report(tr *traffic) string {
	during := func(v visit) bool { return v.ended.After(o.began) && v.sent.Before(o.removed) }
	count := func(match func(visit) bool) int { return len(tr.visited(match)) }

	var longest, last time.Duration

	stalled := tr.visited(func(v visit) bool { return during(v) && v.err == nil && v.took() > time.Second })
	for _, v := range stalled {
		longest, last = max(longest, v.took()), v.sent.Sub(o.began).Round(time.Millisecond)
	}

	return fmt.Sprintf("%+v: the pods stayed in the Service for %v and got %d of its %d requests, and %d afterwards; "+
		"%d requests to running pods took over a second, up to %v, the last one %v after the cut, and %d timed out",
		o.cut, o.removed.Sub(o.began).Round(time.Second), count(func(v visit) bool { return during(v) && o.explains(v) }), count(during),
		count(func(v visit) bool { return !during(v) && o.explains(v) }), len(stalled), longest, last, count(o.outlasted))
}
