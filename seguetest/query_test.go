package seguetest_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// errorRecorder collects test errors instead of failing.
type errorRecorder struct {
	testing.TB

	errs chan string
}

func (r errorRecorder) Errorf(format string, args ...any) { r.errs <- fmt.Sprintf(format, args...) }

func TestQueryThatChangesStateFailsTheTest(t *testing.T) {
	type shelf struct {
		Reads  int64
		Stock  map[string]int64
		Cached bool `msgpack:"-"`
	}

	state := schema.MustDefine[shelf]("shelf", 1)
	peek := node.DeclareQuery[struct{}, int64](state, "peek")
	count := node.DeclareQuery[struct{}, int64](state, "count")
	read := node.Declare[struct{}, int64](state, "read")
	increment := func(_ *node.Turn, s *shelf, _ struct{}) (int64, error) {
		s.Reads++

		return s.Reads, nil
	}
	kind := node.NewKind(state, read.On(increment), count.On(increment), peek.On(func(_ *node.Turn, s *shelf, _ struct{}) (int64, error) {
		s.Cached, s.Stock = true, map[string]int64{} // neither changes the data

		return s.Reads, nil
	}))

	synctest.Test(t, func(t *testing.T) {
		recorder := errorRecorder{t, make(chan string, 8)}
		n := seguetest.New(recorder).Start(node.Config{Kinds: []node.Kind{kind}})

		for _, step := range []struct {
			name string
			errs int // so far
		}{{"read", 0}, {"peek", 0}, {"count", 1}, {"count", 1}} {
			call := read.Call
			if query, ok := map[string]node.QueryHandle[shelf, struct{}, int64]{"peek": peek, "count": count}[step.name]; ok {
				call = query.Call
			}

			if _, err := call(t.Context(), n.Node, "a", struct{}{}); err != nil || len(recorder.errs) != step.errs {
				t.Fatalf("%s = %v with %d test errors, want nil with %d", step.name, err, len(recorder.errs), step.errs)
			}
		}

		if got, want := <-recorder.errs, `query "count" of kind shelf changed the state (Reads)`; !strings.Contains(got, want) {
			t.Errorf("test error = %q, want it to contain %q", got, want)
		}
	})
}
