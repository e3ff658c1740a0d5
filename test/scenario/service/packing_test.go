//go:build scenarios

package service_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	packingList struct{ Items, Alias []string }
	packItem    struct {
		Alias bool
		Takes time.Duration
	}
	packingReport struct {
		Items   int
		Decoded bool // since the previous turn, which left spare capacity
	}
)

func packingKind(name string, parts []schema.Part, options ...node.KindOption) node.Kind {
	const spare = 50

	return node.NewKind(schema.MustDefine[packingList](name, 1, parts...), append(options,
		node.On("pack", func(_ *node.Turn, s *packingList, m packItem) (packingReport, error) {
			report := packingReport{len(s.Items), len(s.Items) > 0 && cap(s.Items) < spare}

			time.Sleep(m.Takes)

			s.Items = append(slices.Grow(s.Items, spare), "left shoe", "right shoe")
			if m.Alias {
				s.Alias = s.Items
			}

			return report, nil
		}))...)
}

func TestIdleStatesArePacked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := testcluster.Volatile(seguetest.New(t)).Start(node.Config{Release: "1.0.0", Shards: 1, PackIdle: true, CallTimeout: time.Minute, Kinds: []node.Kind{
			packingKind("plain", nil),
			packingKind("inline", nil, node.NonBlocking()),
			packingKind("expiring", nil, node.ExpireIdle(time.Minute)),
			packingKind("kept", nil, node.KeepDecoded()),
			packingKind("checked", []schema.Part{schema.Validate(func(packingList) error { return nil })}),
			packingKind("hooked", nil, node.OnActivate(func(context.Context, string, *packingList) (func(node.Reason), error) {
				return func(node.Reason) {}, nil
			})),
		}})

		call := func(address string, m packItem, want packingReport) {
			t.Helper()

			if got, err := node.Call[packingReport](t.Context(), n.Node, address, m); err != nil || got != want {
				t.Errorf("%s = %+v, %v; want %+v", address, got, err, want)
			}
		}

		for address, packs := range map[string]bool{
			"plain/a": true, "inline/a": true, "expiring/a": true, "plain/aliased": false, "kept/a": false, "checked/a": false, "hooked/a": false,
		} {
			call(address, packItem{Alias: address == "plain/aliased"}, packingReport{})
			time.Sleep(3 * time.Second)
			call(address, packItem{}, packingReport{2, packs})
		}

		call("expiring/b", packItem{}, packingReport{})
		call("plain/slow", packItem{}, packingReport{})
		call("plain/slow", packItem{Takes: 5 * time.Second}, packingReport{2, false})

		for items := 4; items < 14; items += 2 { // a process in use is packed only once
			time.Sleep(40 * time.Second)
			call("plain/slow", packItem{}, packingReport{items, items == 4})
		}

		call("plain/a", packItem{}, packingReport{4, true})
		call("expiring/b", packItem{}, packingReport{})
	})
}

func TestImportPacksAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const last = 10_010

		n := testcluster.Volatile(seguetest.New(t)).Start(node.Config{Release: "1.0.0", Shards: 1, PackIdle: true, Kinds: []node.Kind{packingKind("plain", nil)}})
		call := func(key int) packingReport {
			got, err := node.Call[packingReport](t.Context(), n.Node, fmt.Sprint("plain/", key), packItem{})
			must(t, err)
			synctest.Wait()

			return got
		}

		for key := range last + 1 {
			call(key)
		}

		if second, third := call(last), call(last); second != (packingReport{2, true}) || third != (packingReport{4, false}) {
			t.Errorf("got %+v and then %+v, want the state packed only after its first turn", second, third)
		}
	})
}
