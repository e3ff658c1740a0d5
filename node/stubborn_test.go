package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// The types of two kinds: one whose next release cannot convert every state, and one whose handler panics.
type (
	cart   struct{ N int64 }
	basket struct{ Items int64 }
	fuse   struct{ Lit bool }
	shelf  struct{ Books []string }
)

func cartKind() node.Kind {
	return node.NewKind(schema.MustDefine[cart]("cart", 1),
		node.On("add", func(_ *node.Turn, c *cart, m add) (sum, error) { c.N += m.By; return sum(*c), nil }),
		node.Query("get", func(_ *node.Turn, c *cart, _ struct{}) (sum, error) { return sum(*c), nil }),
	)
}

// basketKind is the next version of a cart. Its step gives an error for 13
// items, panics for 14 and ends its goroutine for 16; its invariant forbids 15.
func basketKind() node.Kind {
	up := func(_ *schema.Ctx, c cart) (basket, error) {
		switch c.N {
		case 13:
			return basket{}, errors.New("thirteen items bring bad luck")
		case 14:
			panic("fourteen items")
		case 16:
			runtime.Goexit() // as FailNow of a test does
		}

		return basket{c.N}, nil
	}
	down := func(_ *schema.Ctx, b basket) (cart, error) { return cart{b.Items}, nil }
	small := func(b basket) error {
		if b.Items == 15 {
			return errors.New("a basket cannot hold fifteen items")
		}

		return nil
	}

	return node.NewKind(
		schema.MustDefine[basket]("cart", 2, schema.Typed(1, "Carts become baskets.", up, down), schema.Validate(small)),
		node.On("add", func(_ *node.Turn, b *basket, m add) (sum, error) { b.Items += m.By; return sum{b.Items}, nil }),
		node.Query("get", func(_ *node.Turn, b *basket, _ struct{}) (sum, error) { return sum{b.Items}, nil }),
	)
}

func fuseKind() node.Kind {
	return node.NewKind(schema.MustDefine[fuse]("fuse", 1),
		node.On("make", func(*node.Turn, *fuse, struct{}) (struct{}, error) { return struct{}{}, nil }),
		node.On("light", func(_ *node.Turn, f *fuse, _ struct{}) (struct{}, error) {
			f.Lit = true

			panic("short circuit")
		}),
		node.Query("lit", func(_ *node.Turn, f *fuse, _ struct{}) (fuse, error) { return *f, nil }),
	)
}

// shelfKind returns a kind whose schema limits the number of books on a shelf.
func shelfKind(most int) node.Kind {
	return node.NewKind(schema.MustDefine[shelf]("shelf", 1, schema.Validate(func(s shelf) error {
		if len(s.Books) > most {
			return fmt.Errorf("%d books are over the limit", len(s.Books))
		}

		return nil
	})),
		node.On("put", func(_ *node.Turn, s *shelf, m named) (sum, error) {
			s.Books = append(s.Books, m.Name)

			return sum{int64(len(s.Books))}, nil
		}),
	)
}

func noteKind() node.Kind {
	return node.NewKind(schema.MustDefine[named]("note", 1),
		node.On("write", func(_ *node.Turn, n *named, m named) (named, error) { *n = m; return *n, nil }),
		node.Query("read", func(_ *node.Turn, n *named, _ struct{}) (named, error) { return *n, nil }),
	)
}

// post calls through a gateway and returns the answer, and its problem if it is
// one.
func post(ctx context.Context, t *testing.T, n *testcluster.Node, path, body string) (testcluster.Response, admin.Problem) {
	t.Helper()

	resp, err := n.Request(ctx, http.MethodPost, n.Addrs().Gateway+"/v1/call/"+path, body, "Content-Type", "application/json")
	if err != nil {
		t.Fatal(err)
	}

	var p admin.Problem

	if resp.Status != http.StatusOK {
		if err := json.Unmarshal([]byte(resp.Body), &p); err != nil {
			t.Errorf("%s answered %d with %q, which is no problem: %v", path, resp.Status, resp.Body, err)
		}
	}

	return resp, p
}

// refusedAt checks that a call through a gateway is refused as it should be.
func refusedAt(ctx context.Context, t *testing.T, n *testcluster.Node, path string, status int, code *segue.ConditionError, words ...string) {
	t.Helper()

	resp, p := post(ctx, t, n, path, "")
	if resp.Status != status || p.Code != code.Code() || lacks(p.Detail, words) {
		t.Errorf("%s through %s = %d %+v, want %d %s with %q", path, n.Name(), resp.Status, p, status, code.Code(), words)
	}
}

// Processes that cannot move stay and are served, by name in the ledger; those
// that a release does not know wait; a poisoned one is poisoned where it
// arrives; timers fire once, wherever they are. All is as before after the way
// back.
func TestStubbornProcesses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t,
			node.Config{Kinds: []node.Kind{counterKind(), cartKind(), fuseKind(), alarmKind(), shelfKind(100), noteKind()}},
			node.Config{Release: "1.0.1", Kinds: []node.Kind{counterKind(), basketKind(), fuseKind(), alarmKind(), shelfKind(3)}},
		)
		refusesUnfitRelease(t, c)
		setAlarms(t, c)

		ctx := c.ctx
		before := c.Node(0)
		after := c.Node(1)
		carts := map[string]int64{"cart/plain": 12, "cart/error": 13, "cart/panic": 14, "cart/invalid": 15, "cart/exit": 16}

		for key, n := range carts {
			mustCall[sum](t, before, key, add{By: n})
		}

		for i := range 4 {
			mustCall[sum](t, before, "shelf/full", named{fmt.Sprint("book ", i)})
		}

		mustCall[named](t, before, "note/1", named{Name: "remember"})

		if _, err := node.Ask[struct{}](ctx, before.Node, "fuse/1", "make", nil); err != nil {
			t.Fatal(err)
		}

		for _, key := range []string{"fuse/1", "fuse/never"} {
			_, err := node.Ask[struct{}](ctx, before.Node, key, "light", nil)
			fails(t, err, segue.ErrPoisoned, `the handler of "light" panicked: short circuit`)
		}

		if !before.Log.Has("level=ERROR", "handler panicked", "process=fuse/1", "short circuit", "stack=") {
			t.Error("the panic is not in the log with its stack")
		}

		if err := testcluster.Poison(ctx, before.Admin(), "fuse/1", "short circuit"); err != nil {
			t.Fatal(err)
		}

		// A process that panics at its first message is not created.
		refusedAt(ctx, t, before, "fuse/1/lit", http.StatusInternalServerError, segue.ErrPoisoned, "short circuit")
		refusedAt(ctx, t, before, "fuse/never/lit", http.StatusNotFound, segue.ErrNotFound, "fuse/never does not exist")

		foretold(t, c, "1.0.1", "cart/error", "cart/exit", "cart/invalid", "cart/panic", "shelf/full")

		r := c.rollOut(before, "1.0.1")
		heldBack(t, r, map[string][]string{
			"cart/error":   {"cart", "error", "1 -> 2", "thirteen items bring bad luck"},
			"cart/panic":   {"cart", "panic", "1 -> 2", "fourteen items"},
			"cart/exit":    {"cart/exit", "runtime.Goexit"},
			"cart/invalid": {"cart", "invalid", "a basket cannot hold fifteen items"},
			"shelf/full":   {"shelf", "limit", "4"},
		})

		owners, err := before.Admin().Owners(ctx, admin.OwnerFilter{Release: "1.0.0"})
		if err != nil || len(owners) != 0 {
			t.Errorf("shards of release 1.0.0 = %+v, %v, want none", owners, err)
		}

		if got, err := node.Call[sum](ctx, after.Node, "shelf/full", named{"one more"}); err != nil || got.N != 5 {
			t.Errorf("shelf/full = %v, %v, want 5 books", got, err)
		}

		for key, n := range carts {
			wantAdd(t, after, key, 100, n+100)
		}

		// One that is made anew can go where its shard is.
		operator := after.Admin()
		if _, err := operator.ResetProcess(ctx, "cart/panic"); err != nil {
			t.Error(err)
		}

		c.Await("cart/panic is at home", func() bool {
			list, err := operator.Quarantined(ctx)

			return err == nil && !slices.ContainsFunc(list, func(p admin.Process) bool { return p.Process == "cart/panic" })
		})

		wantAdd(t, after, "cart/panic", 1, 1)

		refusedAt(ctx, t, after, "note/1/read", http.StatusServiceUnavailable, segue.ErrKindNotServed, "this release does not define kind note")
		refusedAt(ctx, t, before, "note/1/read", http.StatusServiceUnavailable, segue.ErrKindNotServed, "this release does not define kind note")
		refusedAt(ctx, t, after, "fuse/1/lit", http.StatusInternalServerError, segue.ErrPoisoned, "panicked: short circuit")
		refusedAt(ctx, t, before, "fuse/never/lit", http.StatusNotFound, segue.ErrNotFound, "fuse/never does not exist")
		refusedAt(ctx, t, before, "no-such/1/x", http.StatusNotFound, segue.ErrUnknownKind, `kind "no-such"`, "this release has only alarm, cart, counter, fuse, shelf")

		if resp, p := post(ctx, t, before, "counter/1/add", `{"By":"many"}`); resp.Status != http.StatusBadRequest ||
			lacks(p.Detail, []string{`message "add"`, "By"}) {
			t.Errorf("a message that does not fit = %d %+v, want 400 with the field", resp.Status, p)
		}

		refusedAt(ctx, t, before, "counter/1/no-such", http.StatusNotFound, segue.ErrUnknownMessage, `no message "no-such"`)
		c.goesOn()

		r = c.rollOut(after, "1.0.0")
		if r.Phase != admin.Completed || len(r.Ledger.Held) != 0 || r.Ledger.Lost != 0 {
			t.Errorf("the way back is %+v, want everything moved", r)
		}

		if got, err := node.Ask[named](ctx, before.Node, "note/1", "read", nil); err != nil || got.Name != "remember" {
			t.Errorf("note/1 after its way back = %v, %v, want what was written", got, err)
		}

		refusedAt(ctx, t, before, "fuse/1/lit", http.StatusInternalServerError, segue.ErrPoisoned, "short circuit")

		// An operator resets a process whose state is not needed.
		if p, err := operator.ResetProcess(ctx, "fuse/1"); err != nil || p.State != admin.ProcessServed || p.Node != before.Name().String() {
			t.Errorf("ResetProcess(fuse/1) = %+v, %v, want it served by %s", p, err, before.Name())
		}

		if got, err := node.Ask[fuse](ctx, before.Node, "fuse/1", "lit", nil); err != nil || got.Lit {
			t.Errorf("fuse/1 after a reset = %v, %v, want a new one", got, err)
		}

		checkAlarms(t, c)
		c.goesOn()
	})
}

// heldBack checks that a rollout moved everything but some processes, and says
// why.
func heldBack(t *testing.T, r admin.Rollout, want map[string][]string) {
	t.Helper()

	if r.Phase != admin.Completed || r.Ledger.Quarantined != uint64(len(want)) || r.Ledger.Lost != 0 || len(r.Ledger.Held) != 0 {
		t.Errorf("the rollout is %+v, want it completed but for %d processes", r, len(want))
	}

	list := r.Ledger.QuarantinedProcesses

	for process, words := range want {
		i := slices.IndexFunc(list, func(h admin.Held) bool { return h.Process == process })
		if i < 0 || lacks(list[i].Reason, words) {
			t.Errorf("quarantined are %+v, want %s because of %q", list, process, words)
		}
	}
}
