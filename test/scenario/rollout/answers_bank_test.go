//go:build scenarios

package rollout_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// The states of both releases, and their messages.
type (
	oldAccount struct {
		Dollars, Debt int64
		First, Last   string
		Opened        time.Time
		Tags          []string
	}
	newAccount struct {
		Cents, Credit, Limit int64
		Given, Family        string
		Opened               time.Time
		Tags                 []string
	}

	open     struct{ N int64 }
	deposit  struct{ Dollars int64 }
	withdraw struct{ Dollars int64 }
	transfer struct {
		To      string
		Dollars int64
	}
	remind    struct{ Hours int64 }
	reminder  struct{ Text string }
	interest  struct{ PerMille int64 }
	statement struct{}

	money   struct{ Cents int64 }
	summary struct {
		Cents, Debt, Limit int64
		Name, Opened       string
		Tags               []string
	}
)

var errOverdrawn = errors.New("overdrawn")

// rare is the one account in a hundred that has debts, a large balance and no tags.
const rare = 42

func opened(n int64) oldAccount {
	a := oldAccount{
		Dollars: 7 + n, First: "Ada", Last: "Byron", Tags: []string{"a", "b", "c"},
		Opened: time.Date(2020, 1, 1, 23, 30, 0, 0, time.FixedZone("EST", -5*3600)),
	}
	if n%100 == rare {
		a.Dollars = 5_000_000
		a.Debt = 30
		a.Tags = nil
	}

	return a
}

func (a *oldAccount) summary() summary {
	return summary{a.Dollars * 100, a.Debt, 100, a.First + " " + a.Last, a.Opened.Format(time.DateOnly), a.Tags}
}

func overdrawn() node.KindOption {
	return node.Errors(segue.DeclareError("overdrawn", http.StatusConflict, errOverdrawn))
}

func oldBank(more ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[oldAccount]("account", 1), append(more, node.Pure(), overdrawn(),
		node.On("open", func(_ *node.Turn, a *oldAccount, m open) (struct{}, error) {
			if a.First == "" {
				*a = opened(m.N)
			}

			return struct{}{}, nil
		}),
		node.On("deposit", func(_ *node.Turn, a *oldAccount, m deposit) (struct{}, error) {
			a.Dollars += m.Dollars

			return struct{}{}, nil
		}),
		node.On("withdraw", func(_ *node.Turn, a *oldAccount, m withdraw) (struct{}, error) {
			if m.Dollars > a.Dollars {
				return struct{}{}, errOverdrawn
			}

			a.Dollars -= m.Dollars

			return struct{}{}, nil
		}),
		node.On("transfer", func(t *node.Turn, a *oldAccount, m transfer) (struct{}, error) {
			a.Dollars -= m.Dollars

			return struct{}{}, t.Send("account/"+m.To, deposit{m.Dollars})
		}),
		node.On("remind", func(t *node.Turn, _ *oldAccount, m remind) (struct{}, error) {
			return struct{}{}, t.After("remind", time.Duration(m.Hours)*time.Hour, reminder{"pay"})
		}),
		node.On("reminder", func(*node.Turn, *oldAccount, reminder) (struct{}, error) { return struct{}{}, nil }),
		node.Query("interest", func(_ *node.Turn, a *oldAccount, m interest) (money, error) {
			return money{a.Dollars * 100 * m.PerMille / 1000}, nil
		}),
		node.Query("statement", func(_ *node.Turn, a *oldAccount, _ statement) (summary, error) { return a.summary(), nil }),
	)...)
}

// A fault names the mistake in a new release, "" for none. All conversions stay reversible.
type fault string

func pick[T any](f, when fault, wrong, right T) T {
	if f == when {
		return wrong
	}

	return right
}

func (f fault) schema() *schema.Kind[newAccount] {
	scale := func(large bool) int64 {
		if large && f == "scale of large amounts" {
			return 1000
		}

		return pick[int64](f, "scale", 10, 100)
	}
	sign := func(n int64) (int64, error) { return pick(f, "sign", n, -n), nil }

	return schema.MustDefine[newAccount]("account", 2, schema.Lens(1, "Keep cents, credit and a limit.",
		schema.Rename("Dollars", "Cents"),
		schema.Convert("Cents",
			func(d int64) (int64, error) { return d * scale(d > 1e6), nil },
			func(c int64) (int64, error) { return c / scale(c > 1e8), nil }),
		schema.Rename("Debt", "Credit"), schema.Convert("Credit", sign, sign),
		schema.Rename("First", pick(f, "swapped fields", "Family", "Given")),
		schema.Rename("Last", pick(f, "swapped fields", "Given", "Family")),
		schema.Add("Limit", pick[int64](f, "wrong default", 10, 100))))
}

func (f fault) statement(_ *node.Turn, a *newAccount, _ statement) (summary, error) {
	s := summary{a.Cents, -a.Credit, a.Limit, a.Given + " " + a.Family, pick(f, "time zone", a.Opened.UTC(), a.Opened).Format(time.DateOnly), a.Tags}

	switch {
	case f == "dropped element" && len(s.Tags) > 0:
		s.Tags = s.Tags[1:]
	case f == "panic":
		_ = s.Tags[0]
	}

	return s, nil
}

func newBank(f fault, more ...node.KindOption) node.Kind {
	return newBankDeclaring(f, nil, more...)
}

func newBankDeclaring(f fault, declared []node.MessageOption, more ...node.KindOption) node.Kind {
	return node.NewKind(f.schema(), append(more, node.Pure(), overdrawn(),
		node.On("open", func(_ *node.Turn, a *newAccount, m open) (struct{}, error) {
			if o := opened(m.N); a.Given == "" {
				*a = newAccount{o.Dollars * 100, -o.Debt, 100, o.First, o.Last, o.Opened, o.Tags}
			}

			return struct{}{}, nil
		}),
		node.On("deposit", func(_ *node.Turn, a *newAccount, m deposit) (struct{}, error) {
			a.Cents += m.Dollars*100 - pick[int64](f, "changed handler", 100, 0)

			return struct{}{}, nil
		}),
		node.On("withdraw", func(t *node.Turn, a *newAccount, m withdraw) (struct{}, error) {
			if m.Dollars*100 > a.Cents && f != "missing check" {
				return struct{}{}, fmt.Errorf("the text may change: %w", errOverdrawn)
			}

			a.Cents -= m.Dollars * 100
			if f == "ended process" && a.Credit < 0 {
				t.End()
			}

			return struct{}{}, nil
		}),
		node.On("transfer", func(t *node.Turn, a *newAccount, m transfer) (struct{}, error) {
			a.Cents -= m.Dollars * 100

			return struct{}{}, t.Send("account/"+m.To, deposit{m.Dollars * pick[int64](f, "sent amount", 100, 1)})
		}),
		node.On("remind", func(t *node.Turn, _ *newAccount, m remind) (struct{}, error) {
			return struct{}{}, t.After("remind", time.Duration(m.Hours)*pick(f, "timer delay", time.Minute, time.Hour), reminder{"pay"})
		}),
		node.On("reminder", func(*node.Turn, *newAccount, reminder) (struct{}, error) { return struct{}{}, nil }),
		node.Query("interest", func(_ *node.Turn, a *newAccount, m interest) (money, error) {
			return money{(a.Cents*m.PerMille + pick[int64](f, "rounding", 500, 0)) / 1000}, nil
		}),
		node.Query("statement", f.statement, declared...),
	)...)
}

// A bank is a cluster whose old release has served every message, without changing any balance.
type bank struct {
	*seguetest.Cluster

	t        *testing.T
	old      *seguetest.Node
	accounts int64
}

func openBank(t *testing.T, accounts int64, kind node.Kind) *bank {
	t.Helper()

	b := &bank{Cluster: testcluster.Volatile(seguetest.New(t)), t: t, accounts: accounts}
	b.old = b.Start(node.Config{Release: "1.0.0", Kinds: []node.Kind{kind}, Shards: 2})

	for n := range accounts {
		b.call(n, open{n})
	}

	for _, m := range []any{deposit{3}, withdraw{3}, transfer{"0", 2}, remind{24}, interest{17}, withdraw{1e9}} {
		b.call(0, m)
	}

	b.Advance(time.Second)

	return b
}

func (b *bank) call(n int64, message any) {
	b.t.Helper()

	address := fmt.Sprint("account/", n)

	var err error
	if _, ok := message.(interest); ok {
		_, err = node.Call[money](b.t.Context(), b.old.Node, address, message)
	} else {
		_, err = node.Call[struct{}](b.t.Context(), b.old.Node, address, message)
	}

	if err != nil && !errors.Is(err, errOverdrawn) {
		b.t.Fatalf("%s: %T: %v", address, message, err)
	}
}

// check requires the right statement of an account.
func (b *bank) check(through *seguetest.Node, n int64) {
	b.t.Helper()

	want := opened(n)

	got, err := node.Call[summary](b.t.Context(), through.Node, fmt.Sprint("account/", n), statement{})
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want.summary()) {
		b.t.Fatalf("statement of account %d = %+v, %v; want %+v", n, got, err, want.summary())
	}
}

func (b *bank) checkAll(through *seguetest.Node) {
	b.t.Helper()

	for n := range b.accounts {
		b.check(through, n)
	}
}

// gated returns the settings of a release that rolls itself out quickly, under the gate.
func gated(release string, kind node.Kind) node.Config {
	return node.Config{
		Release: release, Kinds: []node.Kind{kind}, AutoRollout: true,
		Rollout: node.RolloutPolicy{Gates: []string{admin.GateAnswers}, Stages: []int{100}, Bake: node.NoBake},
	}
}

// outcome waits for the end of a rollout, while a client reads statements.
func (b *bank) outcome(revision segue.Revision) (ro admin.Rollout) {
	b.t.Helper()

	n := int64(0)

	b.Eventually(func() (err error) {
		n++
		b.check(b.old, n%b.accounts)
		b.check(b.old, rare%b.accounts)

		ro, err = b.Admin().Rollout(b.t.Context(), revision)
		if err == nil && !ro.Phase.Ended() {
			err = fmt.Errorf("rollout %d is %s", revision, ro.Phase)
		}

		return err
	})

	return ro
}

func find(r *admin.Answers, handler, field string) admin.Difference {
	i := slices.IndexFunc(r.Differences, func(d admin.Difference) bool { return d.Handler == "account."+handler && d.Field == field })
	if i < 0 {
		return admin.Difference{}
	}

	return r.Differences[i]
}
