package node_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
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

// eachFailure runs a test for each way in which a handler fails, once a timer and two messages have used up their attempts on trial.
func eachFailure(t *testing.T, test func(t *testing.T, m *mailTrial)) {
	t.Helper()

	for name, panics := range map[string]bool{"error": false, "panic": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newMailTrial(t, panics, retryEvery(time.Second, 2))
				m.order("mailer/a", mailOrder{Timer: "timer", Send: []string{"sent"}})
				m.order("mailer/b", mailOrder{To: "mailer/new", Send: []string{"first"}})
				m.Advance(70 * time.Second)
				wantMailLog(t, m.Node(0), "mailer/new", 3)
				wantDeadMail(t, m.Node(0), 0, "")
				test(t, m)
			})
		})
	}
}

func TestFailuresOnTrialRunOnTheNextRelease(t *testing.T) {
	t.Parallel()

	for name, end := range map[string]func(*mailTrial){
		"abort": func(m *mailTrial) { m.abort(m.Node(0).Admin(), m.rollout) },
		"undo":  func(m *mailTrial) { m.undo(m.Node(0).Admin()) },
		"crash": func(m *mailTrial) { m.Kill(m.Node(1)) },
		"supersede": func(m *mailTrial) {
			m.Start(node.Config{Release: "1.0.2", Kinds: m.good.kinds(m.options...)})
			m.follow(m.Node(0), admin.StartRequest{To: "1.0.2", Supersede: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachFailure(t, func(t *testing.T, m *mailTrial) {
				t.Helper()
				end(m)
				m.Advance(2 * time.Minute)

				if got := m.log("mailer/a"); !slices.Equal(slices.Sorted(slices.Values(got.Sent)), []string{"sent", "timer"}) {
					t.Errorf("mailer/a = %+v, want the timer and the message once", got)
				}

				wantMailLog(t, m.Node(0), "mailer/new", 1, "first")
				wantDeadMail(t, m.Node(0), 0, "")
			})
		})
	}
}

func TestFailuresOnTrialBecomeDeadLettersWhenTheRolloutCompletes(t *testing.T) {
	t.Parallel()
	eachFailure(t, func(t *testing.T, m *mailTrial) {
		t.Helper()
		m.finalize(m.Node(0).Admin(), m.rollout)
		m.Advance(time.Minute)
		wantDeadMail(t, m.Node(0), 3, "attempt 2 failed")
	})
}

func TestATrialDoesNotRepeatASingleAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMailTrial(t, false, retryEvery(time.Second, 1))
		m.order("mailer/a", mailOrder{Timer: "x", Send: []string{"y"}})
		m.Advance(70 * time.Second)
		wantMailLog(t, m.Node(0), "mailer/a", 2)
		wantDeadMail(t, m.Node(0), 2, "attempt 1 failed")
	})
}
