package node_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	plainVoucher struct{ Cents int }
	triedVoucher struct {
		Cents  int
		DryRun bool
	}
)

// failingVouchers returns a release in which a visit sends a voucher to a process, whose handler fails.
func failingVouchers(to string, v triedVoucher, options ...node.MessageOption) []node.KindOption {
	return []node.KindOption{
		node.On("voucher", func(*node.Turn, *mailLog, triedVoucher) (struct{}, error) { return struct{}{}, errors.New("a bug") }, options...),
		node.On("visit", func(t *node.Turn, _ *mailLog, _ mailVisit) (struct{}, error) { return struct{}{}, t.Send(to, v) }),
	}
}

func wantDeadVouchers(t *testing.T, c *nodes, count int) {
	t.Helper()

	list, err := c.Node(0).Admin().DeadLetters(t.Context(), "")
	if err != nil || len(list.Letters) != count || (count > 0 && list.Letters[0].Message != "voucher") {
		t.Errorf("dead letters = %+v, %v, want %d vouchers", list, err, count)
	}
}

func TestARetryThatDoesNotConvertCostsNoMirror(t *testing.T) {
	t.Parallel()

	redeem := node.On("voucher", func(_ *node.Turn, log *mailLog, _ plainVoucher) (struct{}, error) {
		log.Sent = append(log.Sent, "voucher")

		return struct{}{}, nil
	})

	for name, tt := range map[string]struct {
		dryRun      bool
		sent        []string
		deadLetters int
	}{
		"it converts":         {false, []string{"local", "voucher"}, 0},
		"it does not convert": {true, []string{"local"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var server mailServer

				next := failingVouchers("mailer/b", triedVoucher{1, tt.dryRun},
					node.MustUnderstand("DryRun"), node.MessageSteps(schema.Lens(1, "Vouchers can be tried.", schema.Add("DryRun", false))))
				c := newNodes(t, node.Config{Shards: 2, Kinds: server.kinds(redeem)}, node.Config{Release: "1.0.1", Kinds: server.kinds(next...)})
				c.bake(c.Node(0).Admin(), "1.0.1")

				mustCall[struct{}](t, c.Node(1), "mailer/a", mailVisit{})
				c.Advance(10 * time.Second)
				mustCall[struct{}](t, c.Node(0), "mailer/b", mail{"local"})
				c.Kill(c.Node(1))
				c.Advance(time.Minute)

				wantMailLog(t, c.Node(0), "mailer/b", 1, tt.sent...)
				wantDeadVouchers(t, c, tt.deadLetters)
			})
		})
	}
}

func TestARetryForAHandlerThatTheOldReleaseLacksBecomesADeadLetter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var server mailServer

		c := newNodes(t, node.Config{Shards: 2, Kinds: server.kinds()},
			node.Config{Release: "1.0.1", Kinds: server.kinds(failingVouchers("mailer/b", triedVoucher{})...)})
		operator := c.Node(0).Admin()
		ro := c.bake(operator, "1.0.1")

		mustCall[struct{}](t, c.Node(1), "mailer/a", mailVisit{})
		c.Advance(10 * time.Second)
		c.abort(operator, ro)
		c.awaitPhase(operator, ro, admin.RolledBack)
		c.MustStop(c.Node(1))
		c.Advance(time.Minute)
		wantDeadVouchers(t, c, 1)

		c.Start(node.Config{Release: "1.0.2", Kinds: server.kinds()}) // a timer without a handler would keep it unready
	})
}

func TestTheFailuresOfANewKindWaitForItsFix(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := &mailTrial{}
		m.good.up.Store(true)

		other := node.NewKind(schema.MustDefine[mailLog]("other", 1), node.On("mail", m.good.send))
		m.nodes = newNodes(t, node.Config{Shards: 2, Kinds: []node.Kind{other}},
			node.Config{Release: "1.0.1", Kinds: append(m.bad.kinds(), other)})
		m.bake(m.Node(0).Admin(), "1.0.1")

		mustCall[struct{}](t, m.Node(1), "mailer/a", mailOrder{Timer: "x"})
		m.Advance(5 * time.Second)

		fix := m.Start(node.Config{Release: "1.0.2", Kinds: append(m.good.kinds(), other)})
		m.follow(m.Node(0), admin.StartRequest{To: "1.0.2", Supersede: true})
		m.Advance(time.Minute)
		wantMailLog(t, fix, "mailer/a", 1, "x")
	})
}
