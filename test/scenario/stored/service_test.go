package stored_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// The fixtures hold these types and values: do not change them.
type (
	account struct {
		Cents int64
		Items section.Map[int, string]
	}
	deposit  struct{ Cents int64 }
	charge   struct{ Cents int64 } // fails during the outage, and is retried
	bounce   struct{ Cents int64 } // fails during the outage, and becomes a dead letter
	put      struct{ Item int }
	schedule struct{}
	pay      struct{}
	get      struct{}
	view     struct {
		Cents int64
		Items map[int]string
	}
)

const (
	accounts   = 24 // enough for every shard, and for the store to start its log
	items      = 5
	retryDelay = 90 * time.Second
	timerDelay = 2 * time.Minute
	tickPeriod = 3 * time.Minute
	lastKey    = "written-last"
)

var errOutage = errors.New("outage")

// service returns the settings of a node. The files are written during an outage of a dependency,
// which leaves work pending, and opened after it.
func service(outage bool) node.Config {
	add := func(a *account, cents int64, fails bool) (int64, error) {
		if fails {
			return 0, errOutage
		}

		a.Cents += cents

		return a.Cents, nil
	}

	handlers := []node.KindOption{
		node.On("deposit", func(_ *node.Turn, a *account, m deposit) (int64, error) { return add(a, m.Cents, false) }),
		node.On("charge", func(_ *node.Turn, a *account, m charge) (int64, error) { return add(a, m.Cents, outage) },
			node.Retry(node.RetryPolicy{Delay: retryDelay})),
		node.On("bounce", func(_ *node.Turn, a *account, m bounce) (int64, error) { return add(a, m.Cents, outage) },
			node.Retry(node.RetryPolicy{Attempts: 2, Delay: time.Millisecond})),
		node.On("put", func(_ *node.Turn, a *account, m put) (struct{}, error) {
			a.Items.Set(m.Item, fmt.Sprint("item ", m.Item))

			return struct{}{}, nil
		}),
		node.On("schedule", func(t *node.Turn, _ *account, _ schedule) (struct{}, error) {
			return struct{}{}, errors.Join(t.After("once", timerDelay, deposit{1}), t.Every("tick", tickPeriod, deposit{10}))
		}),
		node.On("pay", func(t *node.Turn, _ *account, _ pay) (struct{}, error) {
			return struct{}{}, errors.Join(
				t.Send("vault/waiting", deposit{100}), t.Send("vault/waiting", deposit{200}),
				t.Send("account/retried", charge{30}), t.Send("account/bounced", bounce{40}))
		}),
		node.Query("get", func(_ *node.Turn, a *account, _ get) (view, error) {
			return view{Cents: a.Cents, Items: maps.Collect(a.Items.All())}, nil
		}),
	}

	// During the outage no vault can start, so messages to one stay in the sender's outbox.
	loader := node.Loader(func(context.Context, string) (account, error) {
		if outage {
			return account{}, errOutage
		}

		return account{}, segue.ErrNotFound
	})

	return node.Config{Name: "node", Kinds: []node.Kind{
		node.NewKind(schema.MustDefine[account]("account", 1), handlers...),
		node.NewKind(schema.MustDefine[account]("vault", 1), append(handlers, loader)...),
	}}
}

// populate creates what verify expects.
func populate(t *testing.T, c *testcluster.Cluster, n *testcluster.Node) {
	t.Helper()

	for i := range accounts {
		depositOnce(t, n, fmt.Sprint("account/", i), int64(i+1))
	}

	for i := range items {
		tell(t, n, "account/items", put{i})
	}

	tell(t, n, "account/timers", schedule{})
	tell(t, n, "account/payer", pay{})
	c.Advance(5 * time.Second)

	letters, err := n.Admin().DeadLetters(t.Context(), "")
	if err != nil || len(letters.Letters) != 1 {
		t.Fatalf("dead letters = %+v, %v; want one", letters, err)
	}

	_, err = node.Call[view](t.Context(), n.Node, "vault/waiting", get{})
	if !errors.Is(err, segue.ErrStartFailed) {
		t.Fatalf("get vault/waiting: %v, want %v", err, segue.ErrStartFailed)
	}

	depositOnce(t, n, "account/"+lastKey, 1)
}

// verify requires the state of populate, and that its pending work is done exactly once.
func verify(t *testing.T, c *testcluster.Cluster, n *testcluster.Node) {
	t.Helper()

	// Each repeated request gets its cached reply and changes nothing.
	for i := range accounts {
		address := fmt.Sprint("account/", i)
		wantCents(t, n, address, int64(i+1))
		depositOnce(t, n, address, int64(i+1))
		wantCents(t, n, address, int64(i+1))
	}

	wantCents(t, n, "account/"+lastKey, 1)

	want := map[int]string{}
	for i := range items {
		want[i] = fmt.Sprint("item ", i)
	}

	if got := read(t, n, "account/items").Items; !maps.Equal(got, want) {
		t.Errorf("the items are %v, want %v", got, want)
	}

	wantCents(t, n, "account/retried", 0)
	wantCents(t, n, "account/timers", 0)
	retryDeadLetter(t, n)

	c.Advance(timerDelay)
	wantCents(t, n, "vault/waiting", 300)
	wantCents(t, n, "account/retried", 30)
	wantCents(t, n, "account/bounced", 40)
	wantCents(t, n, "account/timers", 1)

	c.Advance(tickPeriod - timerDelay)
	wantCents(t, n, "account/timers", 11)
}

func wantNoLosses(t *testing.T, n *testcluster.Node) {
	t.Helper()

	losses, err := n.Admin().Losses(t.Context())
	if err != nil || len(losses) > 0 {
		t.Errorf("losses = %+v, %v; want none", losses, err)
	}
}

func retryDeadLetter(t *testing.T, n *testcluster.Node) {
	t.Helper()

	list, err := n.Admin().DeadLetters(t.Context(), "")
	if err != nil || len(list.Letters) != 1 || list.Letters[0].To != "account/bounced" {
		t.Fatalf("dead letters = %+v, %v; want one to account/bounced", list, err)
	}

	_, err = n.Admin().ResolveDeadLetters(t.Context(), admin.RetryDeadLetters, admin.DeadLetterRequest{Process: list.Letters[0].Process, All: true})
	fleettest.Must(t, err)
}

func tell[M any](t *testing.T, n *testcluster.Node, address string, message M) {
	t.Helper()

	_, err := node.Call[struct{}](t.Context(), n.Node, address, message)
	fleettest.Must(t, err)
}

// depositOnce makes the first deposit of an account, always with the same request ID.
func depositOnce(t *testing.T, n *testcluster.Node, address string, cents int64) {
	t.Helper()

	got, err := node.CallOnce[int64](t.Context(), n.Node, "first", address, deposit{cents})
	if err != nil || got != cents {
		t.Fatalf("deposit to %s = %d, %v; want %d", address, got, err, cents)
	}
}

func read(t *testing.T, n *testcluster.Node, address string) view {
	t.Helper()

	got, err := node.Call[view](t.Context(), n.Node, address, get{})
	if err != nil {
		t.Fatalf("get %s: %v", address, err)
	}

	return got
}

func wantCents(t *testing.T, n *testcluster.Node, address string, want int64) {
	t.Helper()

	if got := read(t, n, address).Cents; got != want {
		t.Errorf("%s has %d cents, want %d", address, got, want)
	}
}
