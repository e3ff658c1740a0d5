package coverage_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/shard/coverage"
)

func TestPositionsOrderWrites(t *testing.T) {
	t.Parallel()

	var unknown coverage.Position

	first := unknown.Next(7)
	second := first.Next(7)
	moved := second.Next(9)
	lagging := moved.Next(7) // a write by a node whose log does not show epoch 9 yet

	order := []coverage.Position{first, second, moved, lagging}
	for i, older := range order {
		for _, newer := range order[i+1:] {
			if !older.Behind(newer) || newer.Behind(older) || older.Latest(newer) != newer || newer.Latest(older) != newer {
				t.Errorf("%v is not ordered before %v", older, newer)
			}
		}

		if older.Behind(older) || older.Behind(unknown) || unknown.Behind(older) {
			t.Errorf("%v is behind itself, or is compared with an unknown position", older)
		}
	}
}
