package diskstore

import (
	"fmt"
	"testing"

	"github.com/segue-cluster/segue/store"
)

// The file never shrinks, so only its free pages can show that a deletion has made room.
func TestDeletingMakesSpace(t *testing.T) {
	const volume = 2 << 20

	s := newSubject(t)
	s.db.NoSync = true
	s.space.volume = func() (free, total int64) { return volume - s.space.size, volume }

	write := func(op store.Op) {
		t.Helper()

		if err := s.Write(t.Context(), []store.Batch{{Ops: []store.Op{op}}}); err != nil {
			t.Fatal(err)
		}
	}

	for round := range 3 {
		stored := 0
		for ; stored < 1000 && s.MeasureSpace().Available >= s.Space().Reserve; stored++ {
			write(store.Put(fmt.Append(nil, stored), make([]byte, 8000)))
		}

		write(store.Put([]byte("small"), []byte("x")))

		if logged := s.changes.Load().Len(); stored < 100 || logged > 0 || s.space.size > volume*7/8 {
			t.Fatalf("round %d reached the reserve with %d records, %d of them logged, in %d bytes", round, stored, logged, s.space.size)
		}

		for i := range stored {
			write(store.Delete(fmt.Append(nil, i)))
		}
	}
}
