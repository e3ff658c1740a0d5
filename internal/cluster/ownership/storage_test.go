package ownership_test

import (
	"math"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestStartTokenRecordsStorage(t *testing.T) {
	for _, random := range []uint64{1, 3, 5, 7, 1<<32 | 1, math.MaxUint64} { // as Segue 0.1.0 draws them
		if got := ownership.StorageOf(random); got != ownership.StorageNone {
			t.Errorf("an untagged token %#x has storage %d", random, got)
		}

		for _, want := range []ownership.Storage{ownership.StorageNone, ownership.StorageLocal, ownership.StorageShared} {
			if start := want.Tag(random); ownership.StorageOf(start) != want || start == 0 || start>>3 != random>>3 {
				t.Errorf("storage %d turns token %#x into %#x", want, random, start)
			}
		}
	}
}
