//go:build scenarios || postgres

package rollout_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

func mirrored(name string) node.Config {
	return releaseOf(name, schema.MustDefine[meter]("counter", 1), add, node.Mirrors(1))
}

// addRelease starts a full set of pods and waits until they are ready, without stopping any other.
func (d *deployment) addRelease(cfg node.Config) {
	d.t.Helper()

	for range replicas {
		d.launch(cfg)
	}

	for _, p := range d.of(cfg.Release) {
		d.WaitReady(p.Node)
		d.probe(p)
	}

	d.Advance(5 * time.Second)
	d.write()
}

// killRelease kills all pods of a release at once, for good.
func (d *deployment) killRelease(release string) {
	for _, p := range d.of(release) {
		d.Kill(p.Node)
	}

	d.pods = slices.DeleteFunc(d.pods, func(p *pod) bool { return p.cfg.Release == release })
	d.Advance(40 * time.Second)
}

func (d *deployment) checkMirrorsOn(release string, want int) {
	d.t.Helper()

	owners, err := d.operator().Owners(d.t.Context(), admin.OwnerFilter{})
	if err != nil {
		d.t.Fatal(err)
	}

	if got := slices.DeleteFunc(owners, func(o admin.Owner) bool { return !strings.Contains(o.Mirror, release) }); len(got) != want {
		d.t.Errorf("release %s mirrors %d shards, want %d", release, len(got), want)
	}
}

func TestReleaseCrashesAfterItsBake(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		d.addRelease(good("1.1.0"))
		d.checkLedger("1.0.0>1.1.0 completed")
		d.killRelease("1.1.0")
	})
}

func TestReleaseCrashesAfterAnOldPodHasStopped(t *testing.T) {
	simulateFrom(t, mirrored("1.0.0"), replicas, func(d *deployment) {
		d.addRelease(mirrored("1.1.0"))
		d.terminate(d.leader())
		d.Advance(5 * time.Second)
		d.write()
		d.killRelease("1.1.0")
	})
}

func TestCrashLoopInTheExtendedTrial(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		d.template = good("1.1.0")
		d.addRelease(d.template)

		for range 2 {
			for _, p := range d.of("1.1.0") {
				d.crash(p)
			}

			d.Advance(15 * time.Second)
			d.run(time.Second)
		}

		if len(d.of("1.0.0")) != replicas {
			d.t.Fatal("a restarted pod turned ready, and an old one was stopped")
		}

		status, err := d.operator().Status(d.t.Context())
		if err != nil || status.Health != admin.Degraded || !strings.Contains(strings.Join(status.Reasons, "\n"), "crashed after rollout 1") {
			d.t.Errorf("status = %s %q, %v", status.Health, status.Reasons, err)
		}

		if _, err := d.operator().StartRollout(d.t.Context(), admin.StartRequest{To: "1.1.0", Stages: []int{100}}); err != nil {
			d.t.Fatal(err)
		}

		d.finish()
	})
}

func TestFailedOverShardsStayOnTheOldRelease(t *testing.T) {
	simulateFrom(t, mirrored("1.0.0"), replicas, func(d *deployment) {
		d.addRelease(mirrored("1.1.0"))

		restarted := d.of("1.1.0")[0]
		d.crash(restarted)
		d.WaitReady(restarted.Node)

		before := d.ledger()[0].Message
		owner := slices.IndexFunc(d.pods, func(p *pod) bool { return d.shardsOf()[p.Name().String()] > 0 })
		d.terminate(d.pods[owner])
		d.Advance(5 * time.Second)

		if after := d.ledger()[0].Message; after != before || !strings.Contains(after, "shards failed over to release 1.0.0") {
			d.t.Errorf("message = %q, and %q before an old pod stopped", after, before)
		}
	})
}

func TestFinalizeEndsTheExtendedTrial(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		d.addRelease(good("1.1.0"))
		d.checkMirrorsOn("1.0.0", shards)

		if message := d.ledger()[0].Message; !strings.Contains(message, "release 1.0.0 keeps mirroring") {
			d.t.Errorf("message = %q", message)
		}

		if ro, err := d.operator().FinalizeRollout(d.t.Context(), 1); err != nil || ro.Message != "" {
			d.t.Errorf("FinalizeRollout() = %+v, %v", ro, err)
		}

		d.Advance(3 * time.Second)
		d.checkMirrorsOn("1.0.0", 0)
	})
}

func TestHotfixDuringTheExtendedTrialBakesBeforeItIsReady(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		d.addRelease(good("1.1.0"))
		d.addRelease(good("1.1.1"))
		d.checkLedger("1.0.0>1.1.0 completed", "1.1.0>1.1.1 completed")
		d.checkMirrorsOn("1.1.0", shards)
	})
}

func TestUndoneReleaseIsDeleted(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		d.deploy(good("1.1.0"))
		d.addRelease(good("1.0.0"))
		d.checkLedger("1.0.0>1.1.0 completed", "1.1.0>1.0.0 completed")
		d.killRelease("1.1.0")
	})
}

// watchHealth requires a pod to report a healthy cluster after each event, until ctx is done.
func (d *deployment) watchHealth(ctx context.Context, p *pod) {
	client := p.Admin()

	err := client.Events(ctx, admin.EventFilter{Follow: true}, func(e admin.Event) error {
		if s, err := client.Status(ctx); err == nil && s.Health != admin.Healthy {
			d.t.Errorf("after %q, %s reports %s: %q", e.Text, s.Node, s.Health, s.Reasons)
		}

		return nil
	})
	if ctx.Err() == nil {
		d.t.Errorf("the events of %s ended early: %v", p.Name(), err)
	}
}

func TestCleanDeployStaysHealthy(t *testing.T) {
	t.Parallel()

	for _, gap := range []time.Duration{0, 30 * time.Millisecond, 2 * time.Second} {
		t.Run("stops "+gap.String()+" apart", func(t *testing.T) {
			simulateFrom(t, mirrored("1.0.0"), replicas, func(d *deployment) {
				d.Advance(3 * time.Second) // until every shard has its mirror

				d.whileHealthy("1.0.0", func() { d.addRelease(mirrored("1.1.0")) })
				d.whileHealthy("1.1.0", func() {
					for _, p := range d.of("1.0.0") {
						d.terminate(p)
						d.Advance(gap)
					}

					d.template = mirrored("1.1.0")
					d.finish()
				})
			})
		})
	}
}

// whileHealthy runs an operation while the pods of a release watch the cluster's health.
func (d *deployment) whileHealthy(release string, operation func()) {
	var watchers sync.WaitGroup
	defer watchers.Wait()

	ctx, cancel := context.WithCancel(d.t.Context())
	defer cancel()

	for _, p := range d.of(release) {
		watchers.Go(func() { d.watchHealth(ctx, p) })
	}

	operation()
}

// A node without shards runs nothing, so its survival says nothing about a release that crashes in its extended trial.
func TestSurvivorWithoutShardsDoesNotVouch(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{})
		dir := t.TempDir()

		configure := func(name, release string) node.Config {
			cfg := good(release)
			cfg.Name, cfg.DataDir = name, dir+"/"+name
			cfg.Shards = 1

			return cfg
		}

		old := c.Start(configure("old", "1.0.0"))
		second, third := c.Start(configure("second", "1.0.0")), c.Start(configure("third", "1.0.0"))

		added := map[string]*testcluster.Node{}
		for _, name := range []string{"a", "b", "c"} {
			added[name] = c.Launch(configure(name, "1.1.0"))
		}

		c.WaitReady(added["a"], added["b"], added["c"])
		c.Advance(30 * time.Second)

		owners, err := old.Admin().Owners(t.Context(), admin.OwnerFilter{})
		if err != nil {
			t.Fatal(err)
		}

		_, name, _ := strings.Cut(owners[0].Owner, "@")
		added[name].Crash()

		restarted := c.Launch(configure(name, "1.1.0"))
		c.Advance(time.Minute)

		if err := restarted.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), "crashed after rollout 1") {
			t.Errorf("Ready() = %v, want a rejection for the crash", err)
		}

		// The survivors were ready before the verdict. Once they hold the state, they must start the next attempt themselves.
		for _, n := range []*testcluster.Node{restarted, old, second, third} {
			c.MustStop(n)
		}

		delete(added, name)

		survivor := added[slices.Min(slices.Collect(maps.Keys(added)))]
		if _, err := survivor.Admin().RetryRollout(t.Context(), 1); err != nil {
			t.Fatal(err)
		}

		c.Advance(time.Minute)

		if _, err := node.Ask[meter](t.Context(), survivor.Node, address(0), "add", none{}); err != nil {
			t.Error(err)
		}
	})
}
