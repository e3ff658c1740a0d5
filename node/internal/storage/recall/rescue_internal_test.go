package recall

import (
	"context"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// The source that responds has the records of the second and third turn, but not of the first.
func TestASilentSourceDoesNotHideTheOther(t *testing.T) {
	t.Parallel()

	mirror := handoff.Peer{Node: segue.NewNodeID(), Inc: 1}
	turns := []handoff.StuckTurn{{Turn: 1, Writes: true, Mirror: mirror}, {Turn: 2, Writes: true, Mirror: mirror}, {Turn: 3, Writes: true, Mirror: mirror}}

	responding := func(turn *handoff.StuckTurn) ([]byte, error) {
		if turn.Turn == 1 {
			return nil, image.ErrNoCopy
		}

		return []byte("record"), nil
	}

	for _, name := range []string{"mirror", "store"} {
		timeouts := 0
		silent := func(*handoff.StuckTurn) ([]byte, error) {
			timeouts++

			return nil, context.DeadlineExceeded
		}

		store, follower := responding, silent
		if name == "store" {
			store, follower = silent, responding
		}

		if got := collect(turns, nil, store, follower); got[1] != nil || got[2] == nil || got[3] == nil || timeouts != 1 {
			t.Errorf("with a silent %s: records %v after %d timeouts, want those of turns 2 and 3 after one", name, got, timeouts)
		}
	}
}
