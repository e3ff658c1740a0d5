package node_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

const idleMailers = 40

// newIdleMailers starts two releases with different options, and creates processes on the first.
func newIdleMailers(t *testing.T, old, next []node.KindOption) *nodes {
	t.Helper()

	var server mailServer

	c := newNodes(t, node.Config{Shards: 8, Kinds: server.kinds(old...)}, node.Config{Release: "1.0.1", Kinds: server.kinds(next...)})
	for i := range idleMailers {
		mustCall[struct{}](t, c.Node(0), fmt.Sprint("mailer/", i), mailOrder{})
	}

	return c
}

// wantMailers counts as a use of the processes.
func wantMailers(t *testing.T, c *nodes, want int) {
	t.Helper()

	got := 0

	for i := range idleMailers {
		_, err := node.Call[mailLog](t.Context(), c.Node(0).Node, fmt.Sprint("mailer/", i), readMailLog{})
		if err == nil {
			got++
		} else if !errors.Is(err, segue.ErrNotFound) {
			t.Fatal(err)
		}
	}

	if got != want {
		t.Errorf("%d processes exist, want %d", got, want)
	}
}

func expiring(d time.Duration, more ...node.KindOption) []node.KindOption {
	return append(more, node.ExpireIdle(d))
}

func TestATrialExpiresOnlyWhatTheOldReleaseWould(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		old       []node.KindOption
		completes bool
		left      int
	}{
		"a shorter timeout is rolled back": {expiring(time.Hour), false, idleMailers},
		"a new timeout is rolled back":     {nil, false, idleMailers},
		"a shorter timeout completes":      {expiring(time.Hour), true, 0},
		"the old timeout passes too":       {expiring(20 * time.Second), false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := newIdleMailers(t, tt.old, expiring(10*time.Second))
				ro := c.bake(c.Node(0).Admin(), "1.0.1")
				c.Advance(30 * time.Second)

				if tt.left == 0 && !tt.completes {
					wantMailers(t, c, 0)
				}

				if tt.completes {
					c.finalize(c.Node(0).Admin(), ro)
				} else {
					c.undo(c.Node(0).Admin())
				}

				c.Advance(time.Second)
				wantMailers(t, c, tt.left)
			})
		})
	}
}

func (c *nodes) wantExpired(process string) {
	c.tb.Helper()

	if _, err := node.Call[mailLog](c.tb.Context(), c.Node(0).Node, process, readMailLog{}); !errors.Is(err, segue.ErrNotFound) {
		c.tb.Errorf("reading %s: %v, want it to have expired", process, err)
	}
}

func TestFailingTicksDoNotStopASharedExpiry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMailTrial(t, false, node.ExpireIdle(10*time.Second))
		m.order("mailer/periodic", mailOrder{Timer: "x", Period: 3 * time.Second})
		m.Advance(11 * time.Second)
		m.wantExpired("mailer/periodic")
	})
}

func TestATrialRemembersTheTimeoutOfStoppedNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newIdleMailers(t, expiring(time.Minute), expiring(time.Minute))
		operator := c.Node(1).Admin()
		ro := c.begin(operator, admin.StartRequest{To: "1.0.1", Stages: []int{50, 100}, StageMS: time.Hour.Milliseconds()})
		c.Advance(5 * time.Second)

		if _, err := operator.PauseRollout(t.Context(), ro.Revision, admin.PauseRequest{}); err != nil {
			t.Fatal(err)
		}

		if err := c.Stop(c.Node(0)); err != nil {
			t.Fatal(err)
		}

		c.Advance(2 * time.Minute)
		c.awaitPhase(operator, ro, admin.Paused)

		for i := range idleMailers {
			c.wantExpired(fmt.Sprint("mailer/", i))
		}
	})
}

func TestASupersededTrialLastsUntilItsSuccessorIsDecided(t *testing.T) {
	t.Parallel()

	supersede := func(c *nodes, to string, stages ...int) admin.Rollout {
		hour := time.Hour.Milliseconds()

		return c.begin(c.Node(0).Admin(), admin.StartRequest{To: to, Supersede: true, Stages: stages, StageMS: hour, BakeMS: hour})
	}

	for name, tt := range map[string]struct {
		run  func(c *nodes, operator *admin.Client)
		left int
	}{
		"the fix bakes": {func(c *nodes, operator *admin.Client) {
			c.awaitPhase(operator, supersede(c, "1.0.2", 100), admin.Baking)
		}, idleMailers},
		"the fix completes": {func(c *nodes, operator *admin.Client) {
			c.finalize(operator, c.awaitPhase(operator, supersede(c, "1.0.2", 100), admin.Baking))
		}, idleMailers},
		"the fix waits at a stage": {func(c *nodes, operator *admin.Client) {
			c.awaitPhase(operator, supersede(c, "1.0.2", 50, 100), admin.Gating)
		}, idleMailers},
		"the fix is superseded too": {func(c *nodes, operator *admin.Client) {
			c.awaitPhase(operator, supersede(c, "1.0.2", 50, 100), admin.Gating)
			c.Start(node.Config{Release: "1.0.3", Kinds: new(mailServer).kinds()})
			c.awaitPhase(operator, supersede(c, "1.0.3", 100), admin.Baking)
		}, idleMailers},
		"the fix is rolled back": {func(c *nodes, operator *admin.Client) {
			c.abort(operator, c.awaitPhase(operator, supersede(c, "1.0.2", 50, 100), admin.Gating))
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := newIdleMailers(t, expiring(time.Hour), expiring(10*time.Second))
				c.bake(c.Node(0).Admin(), "1.0.1")
				c.Advance(15 * time.Second)
				c.Start(node.Config{Release: "1.0.2", Kinds: new(mailServer).kinds(expiring(time.Hour)...)})
				tt.run(c, c.Node(0).Admin())
				c.Advance(30 * time.Second)
				wantMailers(t, c, tt.left)
			})
		})
	}
}

func gatedRollout(c *nodes, stages ...int) admin.Rollout {
	operator := c.Node(0).Admin()
	ro := c.begin(operator, admin.StartRequest{To: "1.0.1", Stages: stages, StageMS: 15_000, BakeMS: 15_000, Gates: []string{"errors"}})

	return c.awaitRollout(operator, ro, ended)
}

func TestEarlyExpiriesFailTheErrorsGate(t *testing.T) {
	t.Parallel()

	const short = 10 * time.Second

	declared := node.ExpiryChanged("Mail is urgent.")

	for name, tt := range map[string]struct {
		old, next []node.KindOption
		fails     bool
	}{
		"wrong unit":       {expiring(time.Hour), expiring(short), true},
		"new timeout":      {nil, expiring(short), true},
		"declared":         {expiring(time.Hour), expiring(short, declared), false},
		"declared by both": {expiring(time.Hour, declared), expiring(short, declared), true},
		"unchanged":        {expiring(short), expiring(short), false},
		"slightly shorter": {expiring(short + time.Second), expiring(short), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := newIdleMailers(t, tt.old, tt.next)

				ro := gatedRollout(c, 100)
				if (ro.Phase == admin.RolledBack) != tt.fails || strings.Contains(ro.Message, "mailer (expiry)") != tt.fails {
					t.Fatalf("the rollout is %s: %s", ro.Phase, ro.Message)
				}

				if tt.fails {
					wantMailers(t, c, idleMailers)

					if _, err := c.Node(0).Admin().AcceptAnswers(t.Context(), ro.Revision, admin.AcceptAnswersRequest{}); err != nil {
						t.Fatal(err)
					}

					if ro := gatedRollout(c, 100); ro.Phase != admin.Completed {
						t.Fatalf("the accepted rollout is %s: %s", ro.Phase, ro.Message)
					}
				}

				c.Advance(time.Second)
				wantMailers(t, c, 0)
			})
		})
	}
}

type mailVisit struct{ Serial int }

// endingEvery returns a handler that ends its process in one of n visits.
func endingEvery(n int, options ...node.MessageOption) []node.KindOption {
	return []node.KindOption{node.On("visit", func(t *node.Turn, _ *mailLog, m mailVisit) (struct{}, error) {
		if m.Serial%n == 0 {
			t.End()
		}

		return struct{}{}, nil
	}, options...)}
}

func TestHandlersThatEndFarMoreFailTheErrorsGate(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		old, next []node.KindOption
		want      admin.Phase
	}{
		"far more":     {endingEvery(101), endingEvery(3), admin.RolledBack},
		"declared":     {endingEvery(101), endingEvery(3, node.Changed("Visits are short.", "ended")), admin.Completed},
		"all the time": {endingEvery(3), endingEvery(3), admin.Completed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var server mailServer

				c := newNodes(t, node.Config{Shards: 32, Kinds: server.kinds(tt.old...)},
					node.Config{Release: "1.0.1", Kinds: server.kinds(tt.next...)})
				operator := c.Node(0).Admin()
				ro := c.begin(operator, admin.StartRequest{To: "1.0.1", Stages: []int{50, 100}, StageMS: 15_000, Gates: []string{"errors"}})

				for i := range 1000 {
					mustCall[struct{}](t, c.Node(0), fmt.Sprint("mailer/", i%100), mailVisit{i})
					c.Advance(20 * time.Millisecond)
				}

				ro = c.awaitRollout(operator, ro, ended)
				if ro.Phase != tt.want || strings.Contains(ro.Message, "mailer (ended)") != (tt.want == admin.RolledBack) {
					t.Errorf("the rollout is %s: %s", ro.Phase, ro.Message)
				}
			})
		})
	}
}
