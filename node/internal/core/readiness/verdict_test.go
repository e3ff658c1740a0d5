package readiness_test

import (
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
)

func TestJudgeSample(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		kind   admin.RehearsedKind
		from   uint32
		reject bool
	}{
		"half fail":              {admin.RehearsedKind{Passed: 5, Failed: 5}, 1, false},
		"most fail":              {admin.RehearsedKind{Passed: 5, Failed: 6}, 1, true},
		"changed by round trip":  {admin.RehearsedKind{Changed: 5, Failed: 1}, 1, false},
		"fails with any release": {admin.RehearsedKind{Failed: 500}, 0, false},
	} {
		tt.kind.Kind = "purse"
		sample := &admin.Rehearsal{
			Kinds:    []admin.RehearsedKind{{Kind: "other", Passed: 1000}, tt.kind},
			Failures: []admin.RehearsalFailure{{Process: "purse/a", From: tt.from}},
		}

		if got := readiness.JudgeSample(sample, false); (got != "") != tt.reject {
			t.Errorf("%s: JudgeSample(, false) = %q, want a reason: %v", name, got, tt.reject)
		}
	}
}
