package node_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type lockbox struct {
	Count int    `json:"count"`
	Big   int64  `json:"big"`
	PIN   string `json:"pin"   segue:"mask"`
	Items section.Map[string, int]
}

func lockboxKind(mirrors int) node.Kind {
	valid := func(b lockbox) error {
		if b.Count < 0 {
			return fmt.Errorf("negative count beside %s", b.PIN)
		}

		return nil
	}

	return node.NewKind(schema.MustDefine[lockbox]("lockbox", 1, schema.Validate(valid)), node.Mirrors(mirrors),
		node.On("fill", func(_ *node.Turn, b *lockbox, _ struct{}) (struct{}, error) {
			b.Count = b.Count + 1
			b.Big = math.MaxInt64 - 1
			b.PIN = "s3cret"
			b.Items.Set("a", 1)

			return struct{}{}, nil
		}),
		node.On("spoil", func(_ *node.Turn, b *lockbox, _ struct{}) (struct{}, error) { b.Count = -1; return struct{}{}, nil }),
		node.On("panic", func(_ *node.Turn, b *lockbox, _ struct{}) (struct{}, error) { panic(b.PIN) }),
		node.Query("look", func(_ *node.Turn, b *lockbox, _ struct{}) (lockbox, error) { return *b, nil }))
}

func TestRepair(t *testing.T) {
	t.Parallel()

	for mirrors := range 2 {
		synctest.Test(t, func(t *testing.T) {
			kinds := []node.Kind{lockboxKind(mirrors)}
			c := newNodes(t, node.Config{Shards: 4, Kinds: kinds}, node.Config{Kinds: kinds})
			ctx := t.Context()
			operator := c.Node(0).Admin()
			addr := segue.Address{Kind: "lockbox", Key: "a"}

			discreet := func(v any, err error) error {
				t.Helper()

				if b, _ := json.Marshal(v); strings.Contains(fmt.Sprint(string(b), err), "s3cret") {
					t.Fatalf("a masked field is revealed: %s, %v", b, err)
				}

				return err
			}
			must := func(v any, err error) {
				t.Helper()

				if discreet(v, err) != nil {
					t.Fatal(err)
				}
			}
			call := func(message string) (admin.CallResult, error) {
				return operator.CallProcess(ctx, admin.CallRequest{Process: addr.String(), Message: message})
			}
			want := func(count int, pin string) {
				t.Helper()

				b, err := node.Ask[lockbox](ctx, c.Node(1).Node, addr.String(), "look", struct{}{})
				if err != nil || b.Count != count || b.Big != math.MaxInt64-1 || b.PIN != pin || b.Items.Len() != 1 {
					t.Fatalf("state = %+v, %v, want count %d and PIN %q", b, err, count, pin)
				}
			}

			must(call("fill"))
			must(call("look"))

			d, err := operator.GetProcess(ctx, addr)
			must(d, err)

			put := func(count string, dryRun bool) (admin.PutResult, error) {
				state := strings.Replace(string(d.State), `"count":1`, `"count":`+count, 1)

				return operator.PutProcess(ctx, admin.PutRequest{Process: d.Process, State: []byte(state), ETag: d.ETag, DryRun: dryRun})
			}

			fails(t, discreet(put("-1", false)), segue.ErrBadRequest, "withheld")
			must(put("7", true))
			want(1, "s3cret")

			res, err := put("7", false)
			must(res, err)
			if len(res.Changes) != 1 || res.Changes[0] != (admin.StateChange{Path: ".count", Before: "1", After: "7"}) {
				t.Errorf("changes = %+v", res.Changes)
			}

			want(7, "s3cret")
			fails(t, discreet(put("8", false)), segue.ErrRefused, "has changed")
			says(t, discreet(call("spoil")), "had no effect", "withheld")
			fails(t, discreet(call("panic")), segue.ErrPoisoned)

			if mirrors == 0 {
				must(nil, testcluster.Poison(ctx, operator, addr.String(), "s3cret"))

				p, err := operator.GetProcess(ctx, addr)
				must(p, err)
				if p.Condition != admin.ConditionPoisoned {
					t.Fatalf("condition = %s", p.Condition)
				}

				d.ETag, d.State = p.ETag, []byte(strings.Replace(string(d.State), "(masked .pin)", "new", 1))

				must(put("9", false))
				want(9, "new")
			}

			deleted, err := operator.DeleteProcesses(ctx, admin.DeleteRequest{Kind: "lockbox", All: true})
			must(deleted, err)
			if len(deleted) != 1 {
				t.Errorf("deleted %q", deleted)
			}

			fails(t, discreet(operator.GetProcess(ctx, addr)), segue.ErrNotFound)

			must(nil, operator.Events(ctx, admin.EventFilter{}, func(e admin.Event) error { return discreet(e, nil) }))
		})
	}
}
