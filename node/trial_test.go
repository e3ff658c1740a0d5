package node_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// A mailTrial is the bake of a release whose mail server is down. That of the old release works.
type mailTrial struct {
	*nodes

	good, bad mailServer
	rollout   admin.Rollout
}

func newMailTrial(t *testing.T, panics bool, options ...node.KindOption) *mailTrial {
	t.Helper()

	m := &mailTrial{}
	m.good.up.Store(true)
	m.bad.panics.Store(panics)
	m.nodes = newNodes(t,
		node.Config{Shards: 2, Kinds: m.good.kinds(options...)}, node.Config{Release: "1.0.1", Kinds: m.bad.kinds(options...)})
	m.rollout = m.bake(m.Node(0).Admin(), "1.0.1")

	return m
}

func (m *mailTrial) order(process string, o mailOrder) {
	mustCall[struct{}](m.tb, m.Node(0), process, o)
}

func (m *mailTrial) log(process string) mailLog {
	return mustCall[mailLog](m.tb, m.Node(0), process, readMailLog{})
}

// eachFailure runs a test for each way in which a handler fails. The attempts are those of one message on one release.
func eachFailure(t *testing.T, test func(t *testing.T, m *mailTrial, attempts, deadLetters int)) {
	t.Helper()

	for name, tt := range map[string]struct {
		panics                bool
		options               []node.KindOption
		attempts, deadLetters int
	}{
		"error":               {false, nil, 1, 0},
		"error with a policy": {false, []node.KindOption{retryEvery(time.Second, 2)}, 2, 3},
		"panic":               {true, nil, 0, 2},
		"panic with a policy": {true, []node.KindOption{retryEvery(time.Second, 2)}, 0, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newMailTrial(t, tt.panics, tt.options...)
				m.order("mailer/a", mailOrder{Timer: "timer", Send: []string{"sent"}})
				m.order("mailer/b", mailOrder{To: "mailer/new", Send: []string{"first"}})
				m.Advance(20 * time.Second)
				wantMailLog(t, m.Node(0), "mailer/a", 2*tt.attempts)
				wantDeadMail(t, m.Node(0), 0, "")
				test(t, m, tt.attempts, tt.deadLetters)
			})
		})
	}
}

func TestFailuresOnTrialRunAgainOnTheOldRelease(t *testing.T) {
	t.Parallel()

	for name, end := range map[string]func(*mailTrial){
		"abort": func(m *mailTrial) { m.abort(m.Node(0).Admin(), m.rollout) },
		"undo":  func(m *mailTrial) { m.undo(m.Node(0).Admin()) },
		"crash": func(m *mailTrial) { m.Kill(m.Node(1)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachFailure(t, func(t *testing.T, m *mailTrial, attempts, _ int) {
				t.Helper()
				end(m)
				m.Advance(time.Minute)

				if got := m.log("mailer/a"); !slices.Equal(slices.Sorted(slices.Values(got.Sent)), []string{"sent", "timer"}) {
					t.Errorf("mailer/a = %+v, want the timer and the message once", got)
				}

				wantMailLog(t, m.Node(0), "mailer/new", attempts+1, "first")
				wantDeadMail(t, m.Node(0), 0, "")
			})
		})
	}
}

func TestFailuresOnTrialAreSettledWhenTheRolloutCompletes(t *testing.T) {
	t.Parallel()
	eachFailure(t, func(t *testing.T, m *mailTrial, attempts, deadLetters int) {
		t.Helper()
		m.finalize(m.Node(0).Admin(), m.rollout)
		m.Advance(time.Second)
		wantDeadMail(t, m.Node(0), deadLetters, "")

		m.undo(m.Node(0).Admin()) // nothing is left for the old release
		m.Advance(10 * time.Second)
		wantMailLog(t, m.Node(0), "mailer/a", 2*attempts)
		wantMailLog(t, m.Node(0), "mailer/new", attempts)
	})
}

type mailRefund struct{ Declines, Sends, Arms bool }

func TestFailuresThatTookEffectRunAgainOnlyWithAPolicy(t *testing.T) {
	t.Parallel()

	errDeclined := errors.New("declined")
	refund := func(t *node.Turn, log *mailLog, m mailRefund) (_ struct{}, err error) {
		log.Sent = append(log.Sent, "run")

		switch {
		case m.Declines:
			return struct{}{}, errDeclined
		case m.Sends:
			err = t.Send("mailer/other", mail{"local"})
		case m.Arms:
			err = t.After("later", time.Hour, mail{"local"})
		}

		return struct{}{}, errors.Join(err, errors.New("failed"))
	}
	forward := func(t *node.Turn, _ *mailLog, m mailVisit) (struct{}, error) {
		all := []mailRefund{{}, {Declines: true}, {Sends: true}, {Arms: true}}

		return struct{}{}, errors.Join(t.Send(t.Address().String(), all[m.Serial]), t.After("refund", 0, all[m.Serial]))
	}

	for name, tt := range map[string]struct {
		options []node.KindOption
		runs    []int // of the message and the timer together, for each refund
	}{
		"no policy": {nil, []int{4, 2, 2, 2}},
		"policy":    {[]node.KindOption{retryEvery(time.Second, 1)}, []int{4, 4, 4, 4}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newMailTrial(t, false, append(tt.options,
					node.Errors(segue.DeclareError("declined", 409, errDeclined)), node.On("refund", refund), node.On("visit", forward))...)
				for i := range tt.runs {
					mustCall[struct{}](t, m.Node(0), fmt.Sprint("mailer/", i), mailVisit{i})
				}

				m.Advance(5 * time.Second)
				m.abort(m.Node(0).Admin(), m.rollout)
				m.Advance(10 * time.Second)

				for i, runs := range tt.runs {
					wantMailLog(t, m.Node(0), fmt.Sprint("mailer/", i), 0, slices.Repeat([]string{"run"}, runs)...)
				}
			})
		})
	}
}

func TestAFailedTickOnTrialIsRepeatedAndKeepsItsSchedule(t *testing.T) {
	t.Parallel()

	for _, panics := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := newMailTrial(t, panics)
			m.order("mailer/a", mailOrder{Timer: "tick", Period: 20 * time.Second})
			m.Advance(45 * time.Second)

			failed := m.log("mailer/a").Attempts
			if failed != 2 && !panics {
				t.Errorf("%d ticks in 45 s, want 2", failed)
			}

			m.abort(m.Node(0).Admin(), m.rollout)
			m.Advance(14 * time.Second)
			wantMailLog(t, m.Node(0), "mailer/a", failed+1, "tick")
			m.Advance(2 * time.Second)
			wantMailLog(t, m.Node(0), "mailer/a", failed+2, "tick", "tick")
		})
	}
}

func TestAFailedTickIsForgottenWhenTheRolloutCompletes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const period = 100 * time.Second

		m := newMailTrial(t, false)
		began := time.Now()

		m.order("mailer/a", mailOrder{Timer: "tick", Period: period})
		m.Advance(period + time.Second)
		m.finalize(m.Node(0).Admin(), m.rollout)
		m.Advance(5 * time.Second)
		m.Start(node.Config{Release: "1.0.2", Kinds: m.good.kinds()})
		m.moveAll(m.Node(0), "1.0.2")
		m.Advance(2*period - time.Since(began) - time.Second)
		wantMailLog(t, m.Node(0), "mailer/a", 1)
		m.Advance(2 * time.Second)
		wantMailLog(t, m.Node(0), "mailer/a", 2, "tick")
	})
}

func TestATickThatBecomesADeadLetterIsNotRepeated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMailTrial(t, false, retryEvery(time.Second, 1))
		m.order("mailer/a", mailOrder{Timer: "tick", Period: time.Minute})
		m.Advance(62 * time.Second)
		m.abort(m.Node(0).Admin(), m.rollout)
		m.Advance(10 * time.Second)
		wantMailLog(t, m.Node(0), "mailer/a", 1)
		wantDeadMail(t, m.Node(0), 1, "attempt 1 failed")
	})
}

func TestKeptFailuresCanBeCanceledAndHoldNothingUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit, batch = 1024, 400

		m := newMailTrial(t, false, retryEvery(time.Second, 1))
		m.order("mailer/canceled", mailOrder{Timer: "x"})

		for range 3 {
			m.order("mailer/busy", mailOrder{Send: slices.Repeat([]string{"x"}, batch)})
			m.Advance(10 * time.Second)
		}

		m.order("mailer/canceled", mailOrder{Timer: "x", Cancel: true})
		m.order("mailer/busy", mailOrder{Timer: "local"})
		m.Advance(time.Second)
		wantMailLog(t, m.Node(0), "mailer/busy", 3*batch+1, "local")
		wantDeadMail(t, m.Node(0), 3*batch-limit, "")

		m.abort(m.Node(0).Admin(), m.rollout)
		m.Advance(10 * time.Second)
		wantMailLog(t, m.Node(0), "mailer/canceled", 1)

		if got := len(m.log("mailer/busy").Sent); got != limit+1 {
			t.Errorf("%d messages took effect, want %d", got, limit+1)
		}
	})
}

func TestANodeKeepsALimitedAmountOnTrial(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const fitting = 64 // of half a MiB each

		m := newMailTrial(t, false, retryEvery(time.Second, 1))
		for i := range fitting + 2 {
			m.order(fmt.Sprint("mailer/", i), mailOrder{Send: []string{strings.Repeat("x", 512<<10)}})
			m.Advance(100 * time.Millisecond)
		}

		wantDeadMail(t, m.Node(0), 2, "")
	})
}

func TestARetriedRolloutMayKeepAsMuchAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const fitting = 64 // of half a MiB each

		m := newMailTrial(t, false)
		for i := range fitting {
			m.order(fmt.Sprint("mailer/", i), mailOrder{Send: []string{strings.Repeat("x", 512<<10)}})
			m.Advance(100 * time.Millisecond)
		}

		operator := m.Node(0).Admin()
		m.abort(operator, m.rollout)
		m.awaitPhase(operator, m.rollout, admin.RolledBack)
		m.Advance(5 * time.Second)

		again := m.bake(operator, "1.0.1")
		m.order("mailer/late", mailOrder{Timer: "x"})
		m.Advance(time.Second)
		m.abort(operator, again)
		m.Advance(10 * time.Second)
		wantMailLog(t, m.Node(0), "mailer/late", 2, "x")
	})
}

func TestAnEndOnTrialAddsNoDeadLetter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMailTrial(t, false)
		m.order("mailer/a", mailOrder{Timer: "x", Send: []string{"y"}})
		m.Advance(time.Second)
		m.order("mailer/a", mailOrder{End: true})
		wantDeadMail(t, m.Node(0), 0, "")
	})
}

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

func TestKeptFailuresDoNotStopASharedExpiry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMailTrial(t, false, node.ExpireIdle(10*time.Second))
		m.order("mailer/once", mailOrder{Timer: "x"})
		m.order("mailer/periodic", mailOrder{Timer: "x", Period: 3 * time.Second})
		m.Advance(11 * time.Second)
		m.wantExpired("mailer/once")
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

func TestASupersedingReleaseRunsWhatWasKept(t *testing.T) {
	t.Parallel()
	eachFailure(t, func(t *testing.T, m *mailTrial, attempts, _ int) {
		t.Helper()
		m.Start(node.Config{Release: "1.0.2", Kinds: m.good.kinds()})
		m.follow(m.Node(0), admin.StartRequest{To: "1.0.2", Supersede: true})
		m.Advance(5 * time.Second)
		wantMailLog(t, m.Node(0), "mailer/new", attempts+1, "first")
		wantDeadMail(t, m.Node(0), 0, "")

		if got := m.log("mailer/a"); len(got.Sent) != 2 {
			t.Errorf("mailer/a = %+v, want the timer and the message once", got)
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
