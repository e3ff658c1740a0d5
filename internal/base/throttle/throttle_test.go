package throttle_test

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue/internal/base/throttle"
)

func TestQueue(t *testing.T) {
	t.Parallel()

	var q throttle.Queue[int]

	for range 2 {
		var later []int

		for i := range throttle.Limit + 2 {
			if got := q.Enter(i); got != (i < throttle.Limit) {
				t.Errorf("Enter(%d) = %v", i, got)
			}
		}

		for i := range throttle.Limit + 1 {
			if got := q.TryEnter(); got != (i < throttle.Limit) {
				t.Errorf("TryEnter() = %v after %d others", got, i)
			}
		}

		for range throttle.Limit {
			q.Leave(func(i int) { t.Errorf("Leave started %d beyond the limit", i) })
		}

		for range throttle.Limit + 2 {
			q.Leave(func(i int) { later = append(later, i) })
		}

		if want := []int{throttle.Limit, throttle.Limit + 1}; !slices.Equal(later, want) {
			t.Errorf("Leave started %v, want %v", later, want)
		}
	}
}
