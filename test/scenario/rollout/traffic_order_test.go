//go:build scenarios

package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type amount struct{ Step, Times int64 }

var (
	counters = schema.MustDefine[counter]("counter", 1)
	star     = node.Declare[struct{}, counter](counters, "star")
	relay    = node.Declare[counter, counter](counters, "relay") // to the process with the next key, N more times
	addOnce  = node.Declare[struct{ Step int64 }, counter](counters, "add")
	addTimes = node.Declare[amount, counter](counters, "add", node.MessageSteps(schema.Lens(1, "Add Times.", schema.Add("Times", int64(0)))))
)

// A release has the handlers that its features name.
type release struct {
	features string
	self     sync.Map // node name -> *node.Node
}

func (r *release) has(feature string) bool {
	return slices.Contains(strings.Fields(r.features), feature)
}

func (r *release) change(cfg *node.Config, _ *http.Server) {
	name := cfg.Name
	options := []node.KindOption{
		relay.On(func(t *node.Turn, _ *counter, hops counter) (counter, error) {
			n, _ := r.self.Load(name)
			next := t.Address().Key + "+"

			switch {
			case hops.N > 0:
				return relay.Call(t.Context(), n.(*node.Node), next, counter{hops.N - 1})
			case r.has("star"):
				return star.Call(t.Context(), n.(*node.Node), next, struct{}{})
			}

			return counter{}, nil
		}),
	}

	if r.has("times") {
		options = append(options, addTimes.On(func(_ *node.Turn, _ *counter, m amount) (counter, error) {
			return counter{m.Step * max(m.Times, 1)}, nil
		}))
	} else {
		options = append(options, addOnce.On(func(_ *node.Turn, _ *counter, m struct{ Step int64 }) (counter, error) { return counter{m.Step}, nil }))
	}

	if r.has("star") {
		options = append(options, star.On(func(*node.Turn, *counter, struct{}) (counter, error) {
			if r.has("broken") {
				return counter{}, errors.New("no such column")
			}

			return counter{1}, nil
		}))
	}

	cfg.Kinds, cfg.Shards = []node.Kind{node.NewKind(counters, options...)}, 16
}

// between simulates three nodes of an old release, and one of the next.
func between(t *testing.T, oldFeatures, newFeatures string, test func(s *site, next *testcluster.Node), changes ...change) {
	t.Helper()

	old, next := &release{features: oldFeatures}, &release{features: newFeatures}

	simulate(t, func(s *site) {
		n := s.launch(newRelease, append(changes, next.change)...)

		for _, each := range s.Nodes() {
			old.self.Store(nameOf(each), each.Node)
			next.self.Store(nameOf(each), each.Node)
		}

		if len(changes) == 0 {
			s.WaitReady(n)
		}

		test(s, n)
	}, old.change)
}

func nameOf(n *testcluster.Node) string { return n.Name().Host }

func (s *site) latest() admin.Rollout {
	s.t.Helper()

	list, err := s.old[0].Admin().Rollouts(s.t.Context())
	fleettest.Must(s.t, err)

	return list[0]
}

func (s *site) begin(stageTime time.Duration, gates ...string) {
	s.t.Helper()

	_, err := s.old[0].Admin().StartRollout(s.t.Context(),
		admin.StartRequest{To: newRelease, Stages: []int{10, 100}, StageMS: stageTime.Milliseconds(), BakeMS: time.Hour.Milliseconds(), Gates: gates})
	fleettest.Must(s.t, err)
}

// keepCalling has several callers repeat a call with changing keys. The result ends that, and returns the errors.
func keepCalling(ctx context.Context, call func(ctx context.Context, key string) error) (stop func() []error) {
	var (
		mu      sync.Mutex
		failed  []error
		callers sync.WaitGroup
	)

	running, cancel := context.WithCancel(ctx)

	for caller := range 8 {
		callers.Go(func() {
			for i := 0; running.Err() == nil; i++ {
				if err := call(ctx, fmt.Sprint(caller, "-", i%50)); err != nil {
					mu.Lock()
					failed = append(failed, err)
					mu.Unlock()
				}

				time.Sleep(40 * time.Millisecond)
			}
		})
	}

	return func() []error {
		cancel()
		callers.Wait()

		return failed
	}
}

func TestHeldRolloutKeepsItsShareAndItsNumberOfResumes(t *testing.T) {
	t.Parallel()

	between(t, "", "star times", func(s *site, next *testcluster.Node) {
		ctx := s.t.Context()

		plan, err := s.old[0].Admin().Plan(ctx, admin.PlanRequest{To: newRelease})
		if want := (admin.Order{First: admin.ShardsFirst, Reason: "release 1.0.1 adds counter.star and fields of counter.add"}); err != nil || plan.Order == nil || *plan.Order != want {
			s.t.Errorf("the plan has the order %+v, %v, want %+v", plan.Order, err, want)
		}

		s.rollOut(50, 100)
		s.expect("while the shards move", 0, 0)

		refused, dropped := 0, 0

		for i := range 40 {
			if _, err := star.Call(ctx, next.Node, fmt.Sprint(i), struct{}{}); errors.Is(err, segue.ErrNotYetServed) {
				refused++
			}

			if sum, err := addTimes.Call(ctx, next.Node, fmt.Sprint(i), amount{1, 3}); err == nil && sum.N == 1 {
				dropped++
			}
		}

		_, metrics := next.Probe(ctx, "/metrics")
		counted := strings.Contains(metrics, fmt.Sprintf("segue_dropped_fields_total{name=%q} %d\n", "counter.add", dropped))

		if at := s.latest().Share.At; at != 8 || refused == 0 || refused != dropped || !counted {
			s.t.Errorf("%d shards have moved, %d calls were refused and %d lost a field (counted: %v); want 8, and some of both", at, refused, dropped, counted)
		}

		s.resume()
		s.expect("after the only resume", 38, 62)
		s.Advance(time.Minute)
		s.expect("in the bake", clients, clients)
	})
}

func TestRefusalsInAHeldRolloutDoNotCountAgainstTheRelease(t *testing.T) {
	t.Parallel()

	between(t, "", "star", func(s *site, _ *testcluster.Node) {
		stop := keepCalling(s.t.Context(), func(ctx context.Context, key string) error {
			_, err := relay.Call(ctx, s.old[0].Node, key, counter{1})

			return err
		})
		s.Advance(10 * time.Second)
		s.settle(s.old[0].Admin().StartRollout(s.t.Context(),
			admin.StartRequest{To: newRelease, Stages: []int{50, 100}, StageMS: admin.StageHold, Gates: []string{"errors"}}))

		if failed := stop(); len(failed) == 0 {
			s.t.Fatal("no nested call was refused")
		}

		s.resume()
		s.Advance(time.Minute)

		if ro := s.latest(); ro.Phase != admin.Completed {
			s.t.Errorf("the rollout is %s: %s", ro.Phase, ro.Message)
		}
	})
}

// Chains of calls make the turns of one shard wait for other shards, which move in later sessions or in the same.
func TestChainsOfCallsSurviveAnAdditionARollbackAndARemoval(t *testing.T) {
	t.Parallel()

	for _, features := range [][2]string{{"", "star"}, {"star", ""}} {
		between(t, features[0], features[1], func(s *site, _ *testcluster.Node) {
			stop := keepCalling(s.t.Context(), func(ctx context.Context, key string) error {
				ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
				defer cancel()

				_, err := relay.Call(ctx, s.old[0].Node, key, counter{2})

				return err
			})
			s.Advance(10 * time.Second)
			s.begin(time.Minute, "errors", "latency")
			s.Advance(90 * time.Second)

			if ro := s.latest(); ro.Phase != admin.Baking {
				s.t.Fatalf("%q: the rollout is %s: %s", features, ro.Phase, ro.Message)
			}

			s.abort()

			if failed := stop(); len(failed) > 0 {
				s.t.Errorf("%q: %d calls failed: %v", features, len(failed), failed[0])
			}
		})
	}
}

func TestBrokenNewHandlerIsRolledBack(t *testing.T) {
	t.Parallel()

	between(t, "", "star broken", func(s *site, next *testcluster.Node) {
		stop := keepCalling(s.t.Context(), func(ctx context.Context, key string) error {
			_, err := star.Call(ctx, next.Node, key, struct{}{})

			return err
		})
		defer stop()

		s.begin(time.Minute, "errors")
		s.Advance(30 * time.Second)

		if ro := s.latest(); ro.Phase != admin.RolledBack || !strings.Contains(ro.Message, "counter.star") {
			s.t.Errorf("the rollout is %s: %s", ro.Phase, ro.Message)
		}
	})
}

func TestNewNodeWaitsForItsRolloutButItsHookDoesNot(t *testing.T) {
	t.Parallel()

	nodes, inHook := make(chan *node.Node, 1), make(chan error, 1)

	between(t, "", "star times", func(s *site, next *testcluster.Node) {
		nodes <- next.Node

		if sum, err := addTimes.Call(s.t.Context(), next.Node, "a", amount{1, 3}); err != nil || sum.N != 3 {
			s.t.Errorf("a call from the node's start = %v, %v, want 3", sum, err)
		}

		if err := <-inHook; !errors.Is(err, segue.ErrNotYetServed) || errors.Is(err, segue.ErrDeadline) {
			s.t.Errorf("the call of the hook = %v, want a refusal", err)
		}
	}, func(cfg *node.Config, _ *http.Server) {
		cfg.AutoRollout, cfg.CallTimeout = true, 3*time.Second
		cfg.RolloutHooks.BeforeMove.Func = func(ctx context.Context, _ admin.HookCall) error {
			_, err := star.Call(ctx, <-nodes, "a", struct{}{})
			inHook <- err

			time.Sleep(2 * cfg.CallTimeout)

			return nil
		}
	})
}

func TestAddingAndRemovingIsRefusedOnlyWhileTheHandlerIsCalled(t *testing.T) {
	t.Parallel()

	between(t, "star", "times", func(s *site, _ *testcluster.Node) {
		for range 5 {
			_, err := star.Call(s.t.Context(), s.old[1].Node, "a", struct{}{})
			fleettest.Must(s.t, err)
			s.Advance(time.Second)
		}

		_, err := s.old[0].Admin().StartRollout(s.t.Context(), admin.StartRequest{To: newRelease})
		if !errors.Is(err, segue.ErrRefused) || !strings.Contains(err.Error(), "removes counter.star, which is still called; keep") || s.latest().Ledger.Shards > 0 {
			s.t.Fatalf("StartRollout() = %v, want a refusal before any move", err)
		}

		s.Advance(11 * time.Minute)
		s.begin(0)
	})
}
