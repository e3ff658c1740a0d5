//go:build scenarios

package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func plain(release string, kind node.Kind) node.Config {
	return node.Config{Release: release, Kinds: []node.Kind{kind}}
}

// startGated starts a manual rollout, and repeats the request while the gate runs.
func (b *bank) startGated(release string) (ro admin.Rollout, err error) {
	b.t.Helper()

	b.Eventually(func() error {
		ro, err = b.Admin().StartRollout(b.t.Context(), admin.StartRequest{To: release, Stages: []int{100}, Gates: []string{admin.GateAnswers}})
		if errors.Is(err, segue.ErrRetry) {
			return err
		}

		return nil
	})

	return ro, err
}

func (b *bank) accept(only ...string) {
	b.t.Helper()

	if _, err := b.Admin().AcceptAnswers(b.t.Context(), 0, admin.AcceptAnswersRequest{Only: only}); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bank) statement(through *seguetest.Node) (summary, error) {
	ctx, cancel := context.WithTimeout(b.t.Context(), 3*time.Second)
	defer cancel()

	return node.Call[summary](ctx, through.Node, "account/0", statement{})
}

func TestManualRolloutProceedsOnceEveryDifferenceIsAccepted(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		slow := func(*node.Turn, bool) []string {
			time.Sleep(300 * time.Millisecond) // the gate outlasts a request

			return nil
		}
		old, _ := noisyBanks("", slow)
		b := openBank(t, 5, old)
		next := b.Start(plain("1.1.0", newBank("wrong default", node.Query("ticket", func(t *node.Turn, _ *newAccount, _ ticket) (noisy, error) {
			return noisy{Noise: slow(t, true)}, nil
		}))))

		for i, only := range []string{"account.statement:reply", "account.ticket"} {
			_, err := b.startGated("1.1.0")
			if hint := fmt.Sprint("segue rollout accept ", i+1); !errors.Is(err, segue.ErrRefused) || !strings.Contains(err.Error(), hint) {
				t.Fatalf("start = %v, want a refusal that names %q", err, hint)
			}

			b.outcome(0)

			if _, err := b.Admin().AcceptAnswers(t.Context(), 0, admin.AcceptAnswersRequest{Only: []string{"account.typo"}}); !errors.Is(err, segue.ErrBadRequest) {
				t.Errorf("accepting an unknown handler: %v", err)
			}

			b.accept(only)
		}

		ro, err := b.startGated("1.1.0")
		if err != nil {
			t.Fatal(err)
		}

		ro = b.WaitRollout(ro.Revision)
		if d := find(ro.Ledger.Answers, "statement", "reply.Limit"); ro.Phase != admin.Completed || d.Status != admin.DifferenceAccepted {
			t.Errorf("rollout is %s with %+v", ro.Phase, d)
		}

		if s, err := b.statement(next); err != nil || s.Limit != 10 {
			t.Errorf("statement = %+v, %v", s, err)
		}

		if _, err := b.Admin().AcceptAnswers(t.Context(), 0, admin.AcceptAnswersRequest{}); !errors.Is(err, segue.ErrRefused) {
			t.Errorf("accepting for a rollout that passed: %v", err)
		}
	})
}

func TestAcceptanceRestartsAnAutomaticRollout(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		b := openBank(t, 5, oldBank())
		next := b.Launch(gated("1.1.0", newBank("timer delay")))
		b.outcome(1)
		b.accept()

		if ro := b.outcome(2); ro.Phase != admin.Completed {
			t.Errorf("second rollout is %s: %s", ro.Phase, ro.Message)
		}

		b.WaitReady(next)
	})
}

func TestPanicIsNeitherDeclaredNorAccepted(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		b := openBank(t, rare+1, oldBank())
		next := b.Launch(gated("1.1.0", newBankDeclaring("panic", []node.MessageOption{node.Changed("Stricter.", "error")})))

		ro := b.outcome(1)
		if d := find(ro.Ledger.Answers, "statement", "error"); ro.Phase != admin.RolledBack || !d.Panic {
			t.Fatalf("rollout is %s with %+v", ro.Phase, d)
		}

		for _, only := range [][]string{nil, {"account.statement:error"}} {
			if _, err := b.Admin().AcceptAnswers(t.Context(), 0, admin.AcceptAnswersRequest{Only: only}); !errors.Is(err, segue.ErrRefused) {
				t.Errorf("accepting %q: %v", only, err)
			}
		}

		b.Advance(5 * time.Second)

		for _, text := range []string{ro.Message, fmt.Sprint(next.Ready(t.Context()))} {
			if !strings.Contains(text, "account.statement panics") || strings.Contains(text, "accept") {
				t.Errorf("want a panic, and no offer to accept it: %s", text)
			}
		}
	})
}

func TestDeclaredChangeAppliesToOneRelease(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		declared := []node.MessageOption{node.Changed("Dates are in UTC.", "reply.Opened")}
		b := openBank(t, 5, oldBank())
		b.Start(plain("1.1.0", newBankDeclaring("time zone", declared)))

		r := b.CompareAnswers("1.1.0")
		if d := find(&r, "statement", "reply.Opened"); d.Status != admin.DifferenceDeclared || d.Example.New != `"2020-01-02"` {
			t.Errorf("difference is %+v", d)
		}

		b.Rollout("1.1.0")
		b.Start(plain("1.2.0", newBankDeclaring("", declared)))

		if _, err := b.startGated("1.2.0"); !errors.Is(err, segue.ErrRefused) {
			t.Errorf("a declaration that both releases have hid a change: %v", err)
		}

		b.Start(plain("1.3.0", newBankDeclaring("", append(declared, node.Volatile("reply")))))
		b.CompareAnswers("1.3.0")
	})
}

func TestInvalidDeclarationsAreRefused(t *testing.T) {
	t.Parallel()

	for want, option := range map[string]node.MessageOption{
		"must begin with one of reply": node.Changed("why", "Cents"),
		"needs a reason":               node.Changed("", "reply"),
	} {
		cfg := plain("1.1.0", newBankDeclaring("", []node.MessageOption{option}))
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Validate = %v, want %q", err, want)
		}
	}
}

// However the release was rejected, stopping the old nodes does not make it serve.
func TestStoppedOldNodesLeaveNoWrongAnswers(t *testing.T) {
	t.Parallel()

	for _, mode := range []string{"automatic", "manual", "readiness"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				b := openBank(t, 10, oldBank())
				second := b.Start(plain("1.0.0", oldBank()))

				cfg := gated("1.1.0", newBank("scale"))
				cfg.AutoRollout = mode == "automatic"

				if mode == "manual" {
					cfg.Rollout.Gates = nil
				}

				wrong := b.Launch(cfg)

				if mode == "manual" {
					b.WaitReady(wrong)
					b.startGated("1.1.0")
				}

				b.outcome(1)
				b.Advance(2 * time.Second)

				if err := wrong.Ready(t.Context()); (err == nil) != (mode == "manual") {
					t.Errorf("readiness: %v", err)
				}

				if err := b.Stop(b.old); err != nil {
					t.Fatal(err)
				}

				b.checkAll(wrong) // served by the second old node

				if err := b.Stop(second); err != nil {
					t.Fatal(err)
				}

				if s, err := b.statement(wrong); err == nil || !strings.Contains(err.Error(), "failed the gate answers") {
					t.Fatalf("statement = %+v, %v; want an error that names the gate", s, err)
				}

				back := cfg
				back.Release, back.Kinds = "1.0.0", []node.Kind{oldBank()}
				again := b.Start(back)

				if err := b.Stop(wrong); err != nil {
					t.Fatal(err)
				}

				b.checkAll(again)
			})
		})
	}
}

func TestRejectedManualReleaseServesUnaffectedKinds(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		b := &bank{Cluster: testcluster.Volatile(seguetest.New(t)), t: t, accounts: 1}
		withTill := func(release string, accounts node.Kind) node.Config {
			till := node.NewKind(schema.MustDefine[money]("till", 1), node.On("ring", ignore[money, ticket]))

			return node.Config{Release: release, Kinds: []node.Kind{accounts, till}, Shards: 2}
		}

		b.old = b.Start(withTill("1.0.0", oldBank()))
		b.call(0, open{0})
		b.call(0, deposit{3})
		wrong := b.Start(withTill("1.1.0", newBank("scale")))

		if _, err := b.startGated("1.1.0"); !errors.Is(err, segue.ErrRefused) {
			t.Fatalf("start = %v, want a refusal", err)
		}

		if err := b.Stop(b.old); err != nil {
			t.Fatal(err)
		}

		if s, err := b.statement(wrong); err == nil || !strings.Contains(err.Error(), "failed the gate answers") {
			t.Errorf("statement = %+v, %v; want an error that names the gate", s, err)
		}

		if _, err := node.Call[struct{}](t.Context(), wrong.Node, "till/1", ticket{}); err != nil {
			t.Errorf("call to an unaffected kind: %v", err)
		}
	})
}

func TestAcceptanceReleasesWithheldCallsAndTimers(t *testing.T) {
	t.Parallel()

	type arm struct{ Seconds int64 }

	synctest.Test(t, func(t *testing.T) {
		b := openBank(t, 2, oldBank(node.On("arm", func(t *node.Turn, _ *oldAccount, m arm) (struct{}, error) {
			return struct{}{}, t.After("interest", time.Duration(m.Seconds)*time.Second, deposit{1})
		})))
		b.call(0, arm{20})

		next := b.Launch(gated("1.1.0", newBank("wrong default")))
		b.outcome(1)

		if err := b.Stop(b.old); err != nil {
			t.Fatal(err)
		}

		b.Advance(25 * time.Second)
		b.accept()
		b.WaitReady(next)
		b.Advance(time.Second)

		if s, err := b.statement(next); err != nil || s.Cents != 800 {
			t.Errorf("statement = %+v, %v; want 800 cents, with the timer's deposit", s, err)
		}
	})
}

func TestRightReleaseTurnsReadyWithoutARollout(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		b := openBank(t, 5, oldBank())
		cfg := gated("1.1.0", newBank(""))
		cfg.AutoRollout = false
		next := b.Start(cfg)

		if err := b.Stop(b.old); err != nil {
			t.Fatal(err)
		}

		b.checkAll(next)
	})
}
