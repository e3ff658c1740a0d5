//go:build scenarios

package rollout_test

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type labelled struct {
	N     int64
	Label string
}

var (
	work         = node.Declare[struct{ Job int64 }, counter](counters, "work")
	read         = node.DeclareQuery[struct{}, counter](counters, "read")
	readLabelled = node.DeclareQuery[struct{}, labelled](counters, "read", node.ReplySteps(schema.Lens(1, "Add Label.", schema.Add("Label", ""))))
)

// A build is the code of a release. Its zero value has the handlers "work" and "read", which succeed.
type build struct {
	star, label bool
	state       *schema.Kind[counter]
	work        func(t *node.Turn, n *node.Node) error
	self        atomic.Pointer[node.Node] // any node of the release
}

func (b *build) change(cfg *node.Config, _ *http.Server) {
	options := []node.KindOption{work.On(func(t *node.Turn, c *counter, _ struct{ Job int64 }) (counter, error) {
		c.N++

		if b.work != nil {
			return *c, b.work(t, b.self.Load())
		}

		return *c, nil
	})}

	if b.star {
		options = append(options, star.On(func(*node.Turn, *counter, struct{}) (counter, error) { return counter{1}, nil }))
	}

	if b.label {
		options = append(options, readLabelled.On(func(*node.Turn, *counter, struct{}) (labelled, error) { return labelled{}, nil }))
	} else {
		options = append(options, read.On(func(*node.Turn, *counter, struct{}) (counter, error) { return counter{}, nil }))
	}

	state := counters
	if b.state != nil {
		state = b.state
	}

	cfg.Kinds, cfg.Shards = []node.Kind{node.NewKind(state, options...)}, 16
}

func (s *site) join(b *build, changes ...change) *testcluster.Node {
	n := s.start(newRelease, append(changes, b.change)...)
	b.self.Store(n.Node)

	return n
}

func (s *site) work(ctx context.Context, key string) error {
	_, err := work.Call(ctx, s.old[0].Node, key, struct{ Job int64 }{})

	return err
}

// withAndWithout runs a test for releases with the same messages, and for those with a difference.
func withAndWithout(t *testing.T, test func(t *testing.T, differ bool)) {
	t.Helper()
	t.Parallel()

	for name, differ := range map[string]bool{"same messages": false, "different messages": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, differ)
		})
	}
}

func defaultTimeouts(cfg *node.Config, _ *http.Server) { cfg.DrainTimeout = node.DefaultDrainTimeout }

func TestRollbackReturnsClientsWhileAHandlerHangs(t *testing.T) {
	withAndWithout(t, func(t *testing.T, differ bool) {
		t.Helper()

		old := &build{star: differ}

		simulate(t, func(s *site) {
			released := make(chan struct{})
			defer close(released)

			s.join(&build{work: func(*node.Turn, *node.Node) error { <-released; return nil }}, defaultTimeouts)
			s.begin(0)
			s.Advance(10 * time.Second)

			go s.work(s.t.Context(), "a")

			s.Advance(time.Second)
			s.abort()

			began := time.Now()
			for len(s.served(s.old[0])) > 0 && time.Since(began) < 10*time.Minute {
				s.Advance(10 * time.Second)
			}

			if took := time.Since(began); took > 10*time.Second {
				t.Errorf("clients stayed on the aborted release for %v; the rollout is %s", took+settleTime, s.latest().Phase)
			}
		}, old.change, defaultTimeouts)
	})
}

func TestOperatorHoldsTheFirstShards(t *testing.T) {
	withAndWithout(t, func(t *testing.T, differ bool) {
		t.Helper()

		old := &build{star: differ}

		simulate(t, func(s *site) {
			s.join(&build{})
			s.rollOut(10, 100)

			for range 2 {
				if ro := s.latest(); ro.Phase == admin.Paused && ro.Share.At == 0 {
					s.resume()
				}
			}

			s.Advance(5 * time.Minute)

			if ro := s.latest(); ro.Phase != admin.Paused || ro.Share.At != 2 {
				t.Errorf("the rollout is %s with %d of 16 shards, and was never held with some of them", ro.Phase, ro.Share.At)
			}
		}, old.change)
	})
}

func TestPartialSurgeWithoutBakeKeepsTheClientsBack(t *testing.T) {
	t.Parallel()

	old, next := &release{}, &release{features: "times"}

	simulate(t, func(s *site) {
		var self atomic.Pointer[node.Node]

		add := route("/add/{key}", func(w http.ResponseWriter, r *http.Request) {
			c, err := addTimes.Call(r.Context(), self.Load(), r.PathValue("key"), amount{1, 3})
			fmt.Fprint(w, c.N, " ", err)
		})
		self.Store(s.launch(newRelease, automatic, next.change, add, func(cfg *node.Config, _ *http.Server) { cfg.Rollout.Bake = node.NoBake }).Node)

		began, got := time.Now(), map[string]int{}
		v := &visitor{pause: 100 * time.Millisecond, visit: func(client int) { got[s.ask(client, fmt.Sprint("GET /add/", client))]++ }}
		ro := s.visitUntil(v, func(*admin.Rollout) bool { return time.Since(began) > time.Minute })

		if got["1 <nil>"] > 0 || ro.Stage < 2 {
			t.Errorf("stage %d has the responses %v, want the second stage, and no write without its field", ro.Stage, got)
		}
	}, old.change)
}

// A slow turn keeps the shard moving, so that the old owner relays the reply.
func TestCallWithAnIDGetsNewFieldsDuringAMove(t *testing.T) {
	t.Parallel()

	type job struct{ Slow bool }

	run := node.Declare[job, counter](counters, "run")
	runLabelled := node.Declare[job, labelled](counters, "run", node.ReplySteps(schema.Lens(1, "Add Label.", schema.Add("Label", ""))))
	serving := func(handler node.KindOption) change {
		return func(cfg *node.Config, _ *http.Server) {
			cfg.Shards, cfg.Kinds = 1, []node.Kind{node.NewKind(counters, handler)}
		}
	}

	simulate(t, func(s *site) {
		ctx := s.t.Context()
		next := s.start(newRelease, defaultTimeouts, serving(runLabelled.On(func(*node.Turn, *counter, job) (labelled, error) {
			return labelled{Label: "new"}, nil
		})))

		_, err := run.Call(ctx, s.old[0].Node, "idle", job{})
		fleettest.Must(t, err)

		go func() { _, _ = run.Call(ctx, s.old[0].Node, "slow", job{Slow: true}) }()

		s.Advance(100 * time.Millisecond)

		_, err = s.old[0].Admin().StartRollout(ctx, admin.StartRequest{To: newRelease, Stages: []int{100}, BakeMS: time.Hour.Milliseconds()})
		fleettest.Must(t, err)
		s.Advance(2 * time.Second)

		began := time.Now()
		if got, err := runLabelled.CallOnce(ctx, next.Node, "id", "idle", job{}); got.Label != "new" || time.Since(began) > time.Second {
			t.Errorf("the call = %+v, %v after %v, want the new field at once", got, err, time.Since(began))
		}

		s.Advance(30 * time.Second)
	}, defaultTimeouts, serving(run.On(func(_ *node.Turn, _ *counter, j job) (counter, error) {
		if j.Slow {
			time.Sleep(25 * time.Second) // in simulated time; it outlasts the call under test
		}

		return counter{}, nil
	})))
}

func TestCallsDoNotWaitForANodeThatIsShortOfMemory(t *testing.T) {
	t.Parallel()

	var used atomic.Uint64

	between(t, "", "times", func(s *site, next *testcluster.Node) {
		s.WaitReady(next)
		s.begin(time.Hour)
		s.Advance(settleTime)
		used.Store(78 << 20)
		s.Advance(settleTime)

		for i := range 4 {
			began := time.Now()
			if _, err := addTimes.Call(s.t.Context(), next.Node, fmt.Sprint(i), amount{1, 3}); err != nil || time.Since(began) > 5*time.Second {
				t.Errorf("a call with an unmarked field = %v after %v", err, time.Since(began))
			}
		}
	}, func(cfg *node.Config, _ *http.Server) {
		cfg.Memory = func() (uint64, uint64) { return used.Load(), 100 << 20 }
	})
}

func TestHookMayWaitForAGoroutineThatCalls(t *testing.T) {
	t.Parallel()

	warm := make(chan struct{}, 1)

	between(t, "", "times", func(s *site, next *testcluster.Node) {
		go func() {
			if _, err := addTimes.Call(s.t.Context(), next.Node, "a", amount{1, 3}); err == nil {
				warm <- struct{}{}
			}
		}()

		s.Advance(2 * node.DefaultHookTimeout)

		if ro := s.latest(); ro.Phase == admin.RolledBack {
			t.Errorf("the rollout is %s: %s", ro.Phase, ro.Message)
		}
	}, func(cfg *node.Config, _ *http.Server) {
		cfg.AutoRollout = true
		cfg.RolloutHooks.BeforeMove.Func = func(ctx context.Context, _ admin.HookCall) error {
			for len(warm) == 0 && ctx.Err() == nil {
				time.Sleep(time.Second)
			}

			return ctx.Err()
		}
	})
}

// Without mirrors, the stage limits the state that a crash of the new release can lose.
func TestShardsStayInTheirStageWithoutMirrors(t *testing.T) {
	withAndWithout(t, func(t *testing.T, differ bool) {
		t.Helper()

		old := &build{}

		simulate(t, func(s *site) {
			ctx := s.t.Context()
			for i := range 100 {
				fleettest.Must(s.t, s.work(ctx, fmt.Sprint(i)))
			}

			n := s.join(&build{label: differ}, func(cfg *node.Config, _ *http.Server) { cfg.Rollout.Traffic = false })
			s.settle(n.Admin().StartRollout(ctx, admin.StartRequest{To: newRelease, Stages: []int{5, 100}, StageMS: time.Hour.Milliseconds()}))

			for i := range 100 {
				resp, err := n.Request(ctx, http.MethodPost, fmt.Sprint(n.Addrs().Gateway, "/v1/call/counter/", i, "/read"), "{}")
				if err != nil || resp.Status != http.StatusOK {
					s.t.Fatalf("the query = %+v, %v", resp, err)
				}
			}

			at := s.latest().Share.At
			s.Kill(n)
			s.Advance(3 * time.Minute)

			kept := 0

			for i := range 100 {
				limited, cancel := context.WithTimeout(ctx, time.Second)
				if c, err := work.Call(limited, s.old[0].Node, fmt.Sprint(i), struct{ Job int64 }{}); err == nil && c.N == 2 {
					kept++
				}

				cancel()
			}

			if at > 1 {
				t.Errorf("%d of 16 shards were on the new release in its stage of 5%%, and %d of 100 processes survived its crash", at, kept)
			}
		}, old.change)
	})
}

// The handler only sends to the new one, so none of its turns would fail.
func TestSlowRollbackKeepsServing(t *testing.T) {
	withAndWithout(t, func(t *testing.T, differ bool) {
		t.Helper()

		var large atomic.Bool

		old := &build{star: !differ, state: schema.MustDefine[counter]("counter", 1, schema.AfterLoad(func(*counter) error {
			if large.Load() {
				time.Sleep(250 * time.Millisecond)
			}

			return nil
		}))}
		next := &build{star: true, work: func(t *node.Turn, _ *node.Node) error { return star.Send(t, t.Address().Key, struct{}{}) }}

		simulate(t, func(s *site) {
			ctx := s.t.Context()

			s.join(next, defaultTimeouts)
			s.settle(s.old[0].Admin().StartRollout(ctx, admin.StartRequest{
				To: newRelease, Stages: []int{99, 100}, StageMS: time.Hour.Milliseconds(),
			}))

			for i := range 400 {
				fleettest.Must(s.t, s.work(ctx, fmt.Sprint(i%8, "-", i/8)))
			}

			large.Store(true)

			var calls, slowest atomic.Int64

			stop := keepCalling(ctx, func(ctx context.Context, key string) error {
				began := time.Now()
				defer func() { calls.Add(1); slowest.Store(max(slowest.Load(), int64(time.Since(began)))) }()

				return s.work(ctx, key)
			})
			began := time.Now()

			s.abort()
			s.AwaitWithin(10*time.Minute, "the rollback has ended", func() bool { return s.latest().Phase.Ended() })

			took, failed := time.Since(began), stop()
			t.Logf("the rollback took %v; %d calls, %d failed, the slowest took %v", took, calls.Load(), len(failed), time.Duration(slowest.Load()))

			if len(failed) > 0 || time.Duration(slowest.Load()) > 10*time.Second {
				t.Errorf("calls were held for most of the rollback: %v", failed[:min(1, len(failed))])
			}
		}, old.change, defaultTimeouts)
	})
}

func TestCrashOfTheNewReleaseDoesNotStallTheOldOne(t *testing.T) {
	withAndWithout(t, func(t *testing.T, differ bool) {
		t.Helper()

		old := &build{star: true, work: func(t *node.Turn, _ *node.Node) error { return star.Send(t, t.Address().Key, struct{}{}) }}

		simulate(t, func(s *site) {
			ctx := s.t.Context()
			fleettest.Must(s.t, s.work(ctx, "a"))

			n := s.join(&build{star: !differ}, func(cfg *node.Config, _ *http.Server) { cfg.Rollout.Traffic = false })
			s.begin(time.Hour)
			s.Advance(settleTime)
			s.Kill(n)

			var calls, stalled atomic.Int64

			stop := keepCalling(ctx, func(ctx context.Context, key string) error {
				began := time.Now()
				err := s.work(ctx, key)

				calls.Add(1)

				if time.Since(began) > 10*time.Second {
					stalled.Add(1)
				}

				return err
			})
			s.Advance(25 * time.Second)

			if failed := stop(); len(failed) > 0 || stalled.Load() > 0 {
				t.Errorf("of %d calls, %d took over 10 s and %d failed", calls.Load(), stalled.Load(), len(failed))
			} else {
				t.Logf("%d calls", calls.Load())
			}
		}, old.change)
	})
}
