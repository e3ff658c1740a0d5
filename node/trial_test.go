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
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// A mailTrial is the bake of a release whose mail server is down. That of the old release works.
type mailTrial struct {
	*nodes

	good, bad mailServer
	options   []node.KindOption
	rollout   admin.Rollout
}

func newMailTrial(t *testing.T, panics bool, options ...node.KindOption) *mailTrial {
	t.Helper()

	m := &mailTrial{options: options}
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
func eachFailure(t *testing.T, test func(t *testing.T, m *mailTrial, attempts, deadLetters int), options ...node.KindOption) {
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
				m := newMailTrial(t, tt.panics, slices.Concat(tt.options, options)...)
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

func TestFailuresThatRecurOnTheNextReleaseAreSettledAsWithoutATrial(t *testing.T) {
	t.Parallel()

	for name, end := range map[string]func(*mailTrial){
		"abort": func(m *mailTrial) { m.abort(m.Node(0).Admin(), m.rollout) },
		"supersede": func(m *mailTrial) {
			m.Start(node.Config{Release: "1.0.2", Kinds: m.good.kinds(m.options...)})
			m.follow(m.Node(0), admin.StartRequest{To: "1.0.2", Supersede: true, Stages: []int{100}, BakeMS: 10_000})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachFailure(t, func(t *testing.T, m *mailTrial, _, deadLetters int) {
				t.Helper()
				m.good.up.Store(false)
				m.good.panics.Store(m.bad.panics.Load())
				end(m)
				m.Advance(time.Minute)
				wantDeadMail(t, m.Node(0), deadLetters, "")
			})
		})
	}
}

func TestFailuresOfAQuarantinedProcessAreSettledWhenTheTrialEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMailTrial(t, false, retryEvery(time.Second, 1))
		strict := schema.MustDefine[mailLog]("mailer", 1, schema.Validate(func(log mailLog) error {
			if log.Attempts > len(log.Sent) {
				return errors.New("a mail has failed")
			}

			return nil
		}))
		m.Start(node.Config{Release: "1.0.2", Kinds: []node.Kind{node.NewKind(strict, node.On("mail", m.good.send))}})
		m.order("mailer/a", mailOrder{Timer: "x"})
		m.Advance(time.Second)
		wantDeadMail(t, m.Node(0), 0, "")

		allowed := 1
		r := m.follow(m.Node(0), admin.StartRequest{To: "1.0.2", Supersede: true, BakeMS: 10_000, MaxQuarantined: &allowed})

		if r.Phase != admin.Completed || r.Ledger.Quarantined != 1 {
			t.Fatalf("the rollout is %+v, want it completed with one process quarantined", r)
		}

		m.Advance(time.Second)
		wantDeadMail(t, m.Node(0), 1, "attempt 1 failed")
	})
}

type mailRefund struct{ Declines, Sends, Arms bool }

func TestFailuresThatTookEffectRunAgainOnlyWithAPolicy(t *testing.T) {
	t.Parallel()

	errDeclined := errors.New("declined")
	refund := node.On("refund", func(t *node.Turn, log *mailLog, m mailRefund) (_ struct{}, err error) {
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
	})
	forward := node.On("visit", func(t *node.Turn, _ *mailLog, m mailVisit) (struct{}, error) {
		all := []mailRefund{{}, {Declines: true}, {Sends: true}, {Arms: true}}

		return struct{}{}, errors.Join(t.Send(t.Address().String(), all[m.Serial]), t.After("refund", 0, all[m.Serial]))
	})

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
					node.Errors(segue.DeclareError("declined", 409, errDeclined)), refund, forward)...)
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
