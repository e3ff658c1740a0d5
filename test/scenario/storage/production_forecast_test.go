//go:build scenarios

package storage_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// Each failure causes exactly the loss that the forecast has predicted.
func TestForecastComesTrue(t *testing.T) {
	t.Parallel()

	for name, u := range map[string]setup{
		"defaults":     {machines: "abc"},
		"sole default": {machines: "a"},
		"volatile":     {machines: "abc", flags: "--volatile"},
		"mirrors":      {machines: "abc", flags: "--volatile --mirrors 1"},
		"memory":       {machines: "abc", flags: memoryFlags},
		"guide":        {machines: "abc", flags: guideFlags},
		"one machine":  {machines: "aaa", flags: "--production --durability sync"},
		"no version":   {machines: "abc", flags: memoryFlags, release: "0.0.0-devel"},
		"one node":     {machines: "a", flags: memoryFlags},
		"sole async":   {machines: "a", flags: guideFlags},
		"opted out":    {machines: "abc", flags: memoryFlags + " --rollout-bake 0", kinds: map[string][]node.KindOption{"cart": {node.Mirrors(0)}}},
		"one durable":  {machines: "abc", flags: "--volatile", kinds: map[string][]node.KindOption{"cart": nil, "order": {node.Durable(node.DurabilitySync)}}},
		"database":     {machines: "abc", flags: "--production --durability sync", shared: true},
		"async":        {machines: "abc", flags: "--production --durability async --auto-rollout=false", shared: true},
	} {
		for scenario, cause := range map[admin.Scenario]func(*prodSite){
			admin.NodeCrash:    func(s *prodSite) { s.crash(s.Node(0)) },
			admin.PowerFailure: func(s *prodSite) { s.crash(s.Nodes()...) },
			admin.ClusterCrash: func(s *prodSite) { s.crash(s.Nodes()...) },
			admin.MachineLoss:  (*prodSite).loseMachine,
			admin.BadRelease:   (*prodSite).deployCrashingRelease,
		} {
			t.Run(name+"/"+string(scenario), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					s := open(t, u)

					f, err := s.Node(len(u.machines) - 1).Admin().Forecast(t.Context())
					if err != nil || len(f.Errors) > 0 || len(f.Predictions) != 5*len(s.kinds) {
						t.Fatalf("Forecast() = %+v, %v; want five predictions for each kind", f, err)
					}

					cause(s)

					for _, p := range slices.DeleteFunc(f.Predictions, func(p admin.Prediction) bool { return p.Scenario != scenario }) {
						t.Logf("prediction: %+v", p)

						if got := s.observe(p.Kind); got != p.Loses {
							t.Errorf("%s lost %s, but the prediction was %s", p.Kind, got, p.Loses)
						}
					}
				})
			})
		}
	}
}

func TestFirstWriteSurvivesACrash(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		s := openEmpty(t, setup{machines: "abc", flags: memoryFlags})
		s.Await("a crash would lose nothing", func() bool { return s.predict(admin.NodeCrash) == admin.LosesNothing })
		s.crash(s.Node(0))

		if got := s.observe("cart"); got != admin.LosesNothing {
			t.Errorf("the crash lost %s", got)
		}
	})
}

func TestRestartedClusterIsHealthyOnlyWithMirrors(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{machines: "abc", flags: memoryFlags})
		nodes := s.Nodes()
		s.MustStop(nodes...)
		s.restart(nodes...)

		s.Await("all shards have mirrors", func() bool {
			status, err := s.Node(0).Admin().Status(t.Context())
			if err != nil || status.Health != admin.Healthy {
				return false
			}

			if status.Shards.Mirrored != status.Shards.Total {
				t.Errorf("the cluster is healthy with %d of %d mirrors", status.Shards.Mirrored, status.Shards.Total)
			}

			return true
		})
	})
}

// predict returns the prediction for the first kind.
func (s *prodSite) predict(scenario admin.Scenario) admin.Exposure {
	f, err := s.Node(0).Admin().Forecast(s.t.Context())
	must(s.t, err)

	return f.Predictions[slices.IndexFunc(f.Predictions, func(p admin.Prediction) bool { return p.Scenario == scenario })].Loses
}

// kill kills nodes just after a write, which an async store has not taken yet.
func (s *prodSite) kill(nodes ...*testcluster.Node) {
	s.Advance(time.Second)
	s.write()
	s.Kill(nodes...)

	for _, n := range nodes {
		if store := s.configs[n].Store; store != nil {
			must(s.t, store.Close()) // a killed node keeps running in isolation, and must not write
		}
	}
}

func (s *prodSite) crash(nodes ...*testcluster.Node) {
	s.kill(nodes...)
	s.restart(nodes...)
}

func (s *prodSite) loseMachine() {
	victims := slices.DeleteFunc(s.Nodes(), func(n *testcluster.Node) bool { return s.configs[n].Machine != "a" })
	s.kill(victims...)

	if len(s.Nodes()) == 0 {
		s.deploy("1.0.0", len(s.machines))

		return
	}

	for _, n := range victims {
		s.Eventually(func() error {
			_, err := s.Node(0).Admin().ForceLeave(s.t.Context(), n.Name().String())

			return err
		})
	}
}

// deployCrashingRelease acts as an orchestrator, which stops the old nodes once the new ones are ready.
func (s *prodSite) deployCrashingRelease() {
	old := s.Nodes()
	next := s.deploy("1.1.0", 0)

	if cfg := s.configs[next[0]]; cfg.Volatile || cfg.NoAutoRollout {
		s.WaitReady(next...)
		s.MustStop(old...)
	}

	s.awaitShards(next[0].Name().Release)
	s.crash(next...)
}
