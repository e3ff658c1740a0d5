//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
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

func TestPatchKeepsConcurrentWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type quota struct{ Used, Limit int }

		use := node.On("use", func(_ *node.Turn, s *quota, _ tick) (quota, error) {
			time.Sleep(time.Millisecond)
			s.Used++

			return *s, nil
		})
		n := testcluster.Volatile(seguetest.New(t)).Start(node.Config{Release: "1.0.0", Kinds: []node.Kind{node.NewKind(schema.MustDefine[quota]("q", 1), use)}})
		last := make(chan quota)

		go func() {
			var s quota
			for range 200 {
				s, _ = node.Call[quota](t.Context(), n.Node, "q/a", tick{})
			}

			last <- s
		}()

		time.Sleep(100 * time.Millisecond)

		res, err := n.Admin().PatchProcess(t.Context(), admin.PatchRequest{Process: "q/a", Patch: []byte(`{"Limit": 7}`)})
		if got := <-last; err != nil || got != (quota{200, 7}) || fmt.Sprint(res.Changes) != "[{.Limit 0 7}]" {
			t.Errorf("the patch gives %+v with %v, %v", got, res.Changes, err)
		}

		for want, r := range map[error]admin.PatchRequest{
			segue.ErrNotFound:   {Process: "q/b", Patch: []byte(`{}`), DryRun: true},
			segue.ErrRefused:    {Process: "q/a", Patch: []byte(`{}`), ETag: "stale"},
			segue.ErrBadRequest: {Process: "q/a", Patch: []byte(`{"Limit": "x"}`)},
		} {
			if _, err := n.Admin().PatchProcess(t.Context(), r); !errors.Is(err, want) {
				t.Errorf("patch %s of %s: %v, want %v", r.Patch, r.Process, err, want)
			}
		}
	})
}

func TestPatchDoesNotSplitSharedPointers(t *testing.T) {
	type pair struct {
		N    int
		A, B *int
	}

	relink := schema.AfterLoad(func(p *pair) error { p.B = p.A; return nil })
	link := node.Init(func(string) pair { shared := new(1); return pair{A: shared, B: shared} })
	linked := node.On("linked", func(_ *node.Turn, p *pair, _ tick) (bool, error) { return p.A == p.B, nil })

	synctest.Test(t, func(t *testing.T) {
		n := testcluster.Volatile(seguetest.New(t)).Start(node.Config{Release: "1.0.0", Kinds: []node.Kind{
			node.NewKind(schema.MustDefine[pair]("relinked", 1, relink), link, linked),
		}})

		before, _ := node.Call[bool](t.Context(), n.Node, "relinked/a", tick{})
		_, err := n.Admin().PatchProcess(t.Context(), admin.PatchRequest{Process: "relinked/a", Patch: []byte(`{"N": 5}`)})
		after, _ := node.Call[bool](t.Context(), n.Node, "relinked/a", tick{})

		if err != nil || !before || !after {
			t.Errorf("patch = %v; shared before %v, after %v", err, before, after)
		}
	})
}
