package node_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type (
	mailLog struct {
		Attempts int // in a reply: the runs on the answering server, including those that were undone
		Sent     []string
	}
	mail      struct{ Text string }
	mailOrder struct {
		Timer  string
		Period time.Duration
		Send   []string
		To     string // default: the process itself
		Cancel bool
		End    bool
	}
	readMailLog struct{}
)

// A mailServer is a dependency that is down until it is repaired. The text "local" does not need it.
type mailServer struct {
	up, panics atomic.Bool
	attempts   sync.Map // key -> *atomic.Int64
}

func (s *mailServer) attemptsOf(t *node.Turn) *atomic.Int64 {
	n, _ := s.attempts.LoadOrStore(t.Key(), new(atomic.Int64))

	return n.(*atomic.Int64)
}

func (s *mailServer) report(t *node.Turn, log *mailLog, _ readMailLog) (mailLog, error) {
	return mailLog{int(s.attemptsOf(t).Load()), log.Sent}, nil
}

func (s *mailServer) send(t *node.Turn, log *mailLog, m mail) (struct{}, error) {
	s.attemptsOf(t).Add(1)

	if s.panics.Load() {
		panic("out of stamps") // the fault under test
	}

	if !s.up.Load() && m.Text != "local" {
		return struct{}{}, errors.New("the mail server is down")
	}

	log.Sent = append(log.Sent, m.Text[:min(len(m.Text), 5)])

	return struct{}{}, nil
}

func orderMail(t *node.Turn, _ *mailLog, m mailOrder) (_ struct{}, err error) {
	switch {
	case m.End:
		t.End()
	case m.Cancel:
		t.Cancel(m.Timer)
	case m.Period > 0:
		err = t.Every(m.Timer, m.Period, mail{m.Timer})
	case m.Timer != "":
		err = t.After(m.Timer, 0, mail{m.Timer})
	}

	if m.To == "" {
		m.To = t.Address().String()
	}

	for _, text := range m.Send {
		err = errors.Join(err, t.Send(m.To, mail{text}))
	}

	return struct{}{}, err
}

func (s *mailServer) kinds(options ...node.KindOption) []node.Kind {
	return []node.Kind{node.NewKind(schema.MustDefine[mailLog]("mailer", 1), append(options, node.On("mail", s.send), node.On("order", orderMail),
		node.Query("log", s.report))...)}
}

func retryEvery(delay time.Duration, attempts int) node.KindOption {
	return node.DefaultRetry(node.RetryPolicy{Attempts: attempts, Delay: delay, MaxDelay: delay})
}

func wantMailLog(t *testing.T, n *testcluster.Node, process string, attempts int, sent ...string) {
	t.Helper()

	got := mustCall[mailLog](t, n, process, readMailLog{})
	if got.Attempts != attempts || strings.Join(got.Sent, ",") != strings.Join(sent, ",") {
		t.Errorf("%s = %+v, want %d attempts and %q", process, got, attempts, sent)
	}
}

func wantDeadMail(t *testing.T, n *testcluster.Node, count int, reason string) {
	t.Helper()

	list, err := n.Admin().DeadLetters(t.Context(), "")
	if err != nil || len(list.Letters) != count {
		t.Fatalf("dead letters = %+v, %v, want %d", list, err, count)
	}

	for _, d := range list.Letters {
		if d.To != d.Process || d.Message != "mail" || !strings.Contains(d.Reason, reason) {
			t.Errorf("dead letter = %+v, want the reason %q", d, reason)
		}
	}
}

func wantMetrics(t *testing.T, n *testcluster.Node, lines ...string) {
	t.Helper()

	_, text := n.Probe(t.Context(), "/metrics")
	for _, line := range lines {
		if !strings.Contains(text, "\n"+line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}
}

// A retryJourney takes processes with pending retries through a disruption.
type retryJourney struct {
	options []node.KindOption
	config  node.Config
	disrupt func(t *testing.T, c *nodes, cfg node.Config) *testcluster.Node
}

func retryJourneys() map[string]retryJourney {
	return map[string]retryJourney{
		"rollout and rollback": {disrupt: func(t *testing.T, c *nodes, cfg node.Config) *testcluster.Node {
			t.Helper()

			var blocks atomic.Int32

			cfg.Name = "next"
			cfg.Expect = 0
			cfg.DataDir = ""
			cfg.Release = "1.0.1"
			cfg.Trace.Came = func(_ segue.ShardID, kind handoff.FrameKind) {
				if kind == handoff.FrameTake {
					blocks.Add(1)
				}
			}

			c.Start(cfg)
			c.bake(c.Node(0).Admin(), "1.0.1")
			c.Advance(20 * time.Second)
			c.undo(c.Node(0).Admin())

			if blocks.Load() == 0 {
				t.Error("no process moved in a block")
			}

			return c.Node(0)
		}},
		"failover to a mirror": {options: []node.KindOption{node.Mirrors(1)}, disrupt: func(_ *testing.T, c *nodes, cfg node.Config) *testcluster.Node {
			owner := c.Node(0)
			cfg.Name = ""
			cfg.Expect = 0
			cfg.DataDir = ""
			cfg.Voters = 3
			survivor := c.Start(cfg)

			c.Start(cfg)
			c.Advance(20 * time.Second)
			c.Kill(owner)

			return survivor
		}},
		"checkpoint": {config: node.Config{Checkpoint: true}, disrupt: func(_ *testing.T, c *nodes, cfg node.Config) *testcluster.Node {
			return c.restart(cfg)
		}},
		"crash with a store": {config: node.Config{Durability: node.DurabilitySync}, disrupt: func(_ *testing.T, c *nodes, cfg node.Config) *testcluster.Node {
			c.Kill(c.Node(0))

			return c.Start(cfg)
		}},
		"passivation": {
			config: node.Config{Durability: node.DurabilitySync, PassivateAfter: time.Second},
			disrupt: func(t *testing.T, c *nodes, _ node.Config) *testcluster.Node {
				t.Helper()
				c.Advance(10 * time.Second)
				wantMetrics(t, c.Node(0), "segue_passive_processes 8")

				return c.Node(0)
			},
		},
	}
}

// The count of attempts continues wherever a process goes, and an operator can retry what remains.
func TestRetriesSurvive(t *testing.T) {
	t.Parallel()

	const processes, attempts = 8, 4

	for name, journey := range retryJourneys() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var server mailServer

				cfg := journey.config
				cfg.Name = "first"
				cfg.Expect = 1
				cfg.Shards = 1
				cfg.DataDir = t.TempDir()
				cfg.Kinds = server.kinds(append(journey.options, retryEvery(20*time.Second, attempts))...)
				c := newFaultyNodes(t)
				n := c.Start(cfg)

				for i := range processes {
					mustCall[struct{}](t, n, fmt.Sprint("mailer/", i), mailOrder{Timer: "x", Send: []string{"x"}})
				}

				c.Advance(time.Second)
				n = journey.disrupt(t, c, cfg)
				c.Advance(70 * time.Second)
				wantDeadMail(t, n, 2*processes, "attempt 4 failed: the mail server is down")
				server.up.Store(true)

				for i := range processes {
					process := fmt.Sprint("mailer/", i)
					if _, err := n.Admin().ResolveDeadLetters(t.Context(), admin.RetryDeadLetters, admin.DeadLetterRequest{Process: process, All: true}); err != nil {
						t.Fatal(err)
					}

					c.Advance(100 * time.Millisecond)
					wantMailLog(t, n, process, 2*attempts+2, "x", "x")
				}
			})
		})
	}
}

// withMailer runs a test on one node.
func withMailer(t *testing.T, test func(*testing.T, *nodes, *mailServer), options ...node.KindOption) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var server mailServer

		test(t, newNodes(t, node.Config{Shards: 1, Kinds: server.kinds(options...)}), &server)
	})
}

func TestFailuresAreRetriedByDefault(t *testing.T) {
	t.Parallel()
	withMailer(t, func(t *testing.T, c *nodes, _ *mailServer) {
		t.Helper()
		mustCall[struct{}](t, c.Node(0), "mailer/a", mailOrder{Timer: "x", Send: []string{"y"}})
		c.Advance(9 * time.Minute)
		wantMailLog(t, c.Node(0), "mailer/a", 20)
		wantDeadMail(t, c.Node(0), 2, "attempt 10 failed")
		wantMetrics(t, c.Node(0), `segue_background_failures_total{outcome="retried"} 18`)
	})
}

func TestRetriesBackOffAndAreOvertaken(t *testing.T) {
	t.Parallel()
	withMailer(t, func(t *testing.T, c *nodes, server *mailServer) {
		t.Helper()

		_, err := node.Call[struct{}](t.Context(), c.Node(0).Node, "mailer/called", mail{"x"})
		fails(t, err, segue.ErrHandler)
		mustCall[struct{}](t, c.Node(0), "mailer/a", mailOrder{Send: []string{"first", "local"}})

		c.Advance(10 * time.Second) // attempts after 0, 1, 3 and 7 s, or a fifth sooner
		wantMailLog(t, c.Node(0), "mailer/a", 5, "local")
		server.up.Store(true)
		c.Advance(30 * time.Second)
		wantMailLog(t, c.Node(0), "mailer/a", 6, "local", "first")
		_, err = node.Call[mailLog](t.Context(), c.Node(0).Node, "mailer/called", readMailLog{})
		fails(t, err, segue.ErrNotFound)
		wantMetrics(t, c.Node(0), `segue_background_failures_total{outcome="retried"} 4`)
	})
}

func TestRetriesOfCanceledTimersAndEndedProcesses(t *testing.T) {
	t.Parallel()
	withMailer(t, func(t *testing.T, c *nodes, _ *mailServer) {
		t.Helper()

		n := c.Node(0)
		mustCall[struct{}](t, n, "mailer/canceled", mailOrder{Timer: "x"})
		mustCall[struct{}](t, n, "mailer/ended", mailOrder{Timer: "x", Send: []string{"y"}})
		mustCall[struct{}](t, n, "mailer/reset", mailOrder{Timer: "x", Send: []string{"y"}})
		c.Advance(time.Second)
		mustCall[struct{}](t, n, "mailer/canceled", mailOrder{Timer: "x", Cancel: true})
		mustCall[struct{}](t, n, "mailer/ended", mailOrder{End: true})

		if _, err := n.Admin().ResetProcess(t.Context(), "mailer/reset"); err != nil {
			t.Fatal(err)
		}

		c.Advance(20 * time.Second)
		wantMailLog(t, n, "mailer/canceled", 1)
		wantDeadMail(t, n, 2, "ended or was reset")
	}, retryEvery(5*time.Second, 3))
}

func TestPendingRetryDefersIdleExpiry(t *testing.T) {
	t.Parallel()
	withMailer(t, func(t *testing.T, c *nodes, _ *mailServer) {
		t.Helper()
		mustCall[struct{}](t, c.Node(0), "mailer/a", mailOrder{Send: []string{"x"}})
		mustCall[struct{}](t, c.Node(0), "mailer/b", mailOrder{Timer: "x"})
		c.Advance(15 * time.Second)
		wantDeadMail(t, c.Node(0), 2, "attempt 3 failed")

		_, err := node.Call[mailLog](t.Context(), c.Node(0).Node, "mailer/a", readMailLog{})
		fails(t, err, segue.ErrNotFound)
	}, retryEvery(5*time.Second, 3), node.ExpireIdle(time.Second))
}

func TestRetriedTickKeepsItsSchedule(t *testing.T) {
	t.Parallel()
	withMailer(t, func(t *testing.T, c *nodes, server *mailServer) {
		t.Helper()

		n := c.Node(0)
		mustCall[struct{}](t, n, "mailer/a", mailOrder{Timer: "x", Period: 20 * time.Second})
		c.Advance(39 * time.Second)
		wantMailLog(t, n, "mailer/a", 3)
		wantDeadMail(t, n, 1, "attempt 3 failed")

		c.Advance(2 * time.Second)
		wantMailLog(t, n, "mailer/a", 4)
		server.up.Store(true)
		c.Advance(18 * time.Second)
		wantMailLog(t, n, "mailer/a", 5, "x")
		c.Advance(2 * time.Second)
		wantMailLog(t, n, "mailer/a", 6, "x", "x")
	}, retryEvery(4*time.Second, 3))
}

func TestNextTickReplacesARetry(t *testing.T) {
	t.Parallel()
	withMailer(t, func(t *testing.T, c *nodes, _ *mailServer) {
		t.Helper()
		mustCall[struct{}](t, c.Node(0), "mailer/a", mailOrder{Timer: "x", Period: 6 * time.Second})
		c.Advance(59 * time.Second)
		wantMailLog(t, c.Node(0), "mailer/a", 18) // nine ticks, each with one retry
		wantDeadMail(t, c.Node(0), 0, "")
	}, retryEvery(4*time.Second, 3))
}

func TestPanicInARetryLeavesADeadLetter(t *testing.T) {
	t.Parallel()
	withMailer(t, func(t *testing.T, c *nodes, server *mailServer) {
		t.Helper()
		mustCall[struct{}](t, c.Node(0), "mailer/a", mailOrder{Timer: "x", Send: []string{"y"}})
		c.Advance(time.Second)
		server.panics.Store(true)
		c.Advance(10 * time.Second)
		wantDeadMail(t, c.Node(0), 2, "out of stamps")
	}, retryEvery(5*time.Second, 3))
}

func TestRetriesBeyondTheLimitStayWithTheirSender(t *testing.T) {
	t.Parallel()
	withMailer(t, func(t *testing.T, c *nodes, server *mailServer) {
		t.Helper()

		n, large := c.Node(0), strings.Repeat("x", 600<<10)
		for i := range 3 {
			mustCall[struct{}](t, n, fmt.Sprint("mailer/", i), mailOrder{To: "mailer/a", Send: []string{large}})
		}

		c.Advance(time.Second)
		mustCall[struct{}](t, n, "mailer/other", mailOrder{To: "mailer/a", Send: []string{"local"}})
		c.Advance(time.Second)
		wantMetrics(t, n, `segue_background_failures_total{outcome="retried"} 2`)
		server.up.Store(true)
		c.Advance(15 * time.Second)

		if got := mustCall[mailLog](t, n, "mailer/a", readMailLog{}).Sent; strings.Join(got, ",") != "local,xxxxx,xxxxx,xxxxx" {
			t.Errorf("sent %q, want the message that works, and then the three others", got)
		}
	}, retryEvery(5*time.Second, 3))
}

func TestHandlerPolicyOverridesThatOfItsKind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Shards: 1, Kinds: []node.Kind{node.NewKind(schema.MustDefine[mailLog]("mailer", 1), node.On("order", orderMail),
			node.On("mail", new(mailServer).send, node.Retry(node.RetryPolicy{Attempts: 1})), node.DefaultRetry(node.RetryPolicy{}))}})

		mustCall[struct{}](t, c.Node(0), "mailer/a", mailOrder{Timer: "x"})
		c.Advance(time.Second)
		wantDeadMail(t, c.Node(0), 1, "attempt 1 failed")
	})
}

func TestInvalidRetryPolicies(t *testing.T) {
	t.Parallel()

	query := func(*node.Turn, *mailLog, struct{}) (int, error) { return 0, nil }

	for want, option := range map[string]node.KindOption{
		"negative value":          node.DefaultRetry(node.RetryPolicy{Attempts: -1}),
		"shorter than Delay":      node.On("q", query, node.Retry(node.RetryPolicy{Delay: time.Minute, MaxDelay: time.Second})),
		"queries are not retried": node.Query("q", query, node.Retry(node.RetryPolicy{})),
	} {
		_, err := node.New(local(node.Config{Kinds: new(mailServer).kinds(option)}))
		says(t, err, "kind mailer", want)
	}
}
