//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestLossJustAfterAQuarantineIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fail := func(int) (int, error) { return 0, errors.New("a bug") }

		c := testcluster.Volatile(seguetest.New(t))
		c.Launch(node.Config{}) // a keeper has the vote
		old := c.Start(inboxRelease("1.0.0", 1))
		c.Start(inboxRelease("1.1.0", 2, schema.Lens(1, "Letters are recounted.", schema.Convert("Letters", fail, fail))))

		if _, err := node.Call[struct{}](t.Context(), old.Node, "inbox/only", deliverOne{}); err != nil {
			t.Fatal(err)
		}

		ro, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.1.0", MaxQuarantined: new(1)})
		if err != nil || c.WaitRollout(ro.Revision).Ledger.Quarantined != 1 {
			t.Fatalf("no process was quarantined: %v", err)
		}

		c.Advance(2 * time.Second) // its shard is reported as empty

		if _, err := c.Admin().UndoRollout(t.Context(), admin.UndoRequest{}); err != nil {
			t.Fatal(err)
		}

		for range 1000 {
			if list, err := c.Admin().Quarantined(t.Context()); err != nil || len(list) == 0 {
				break
			}

			c.Advance(time.Millisecond)
		}

		c.Kill(old)
		c.Eventually(func() error {
			if losses, err := c.Admin().Losses(t.Context()); len(losses) != 1 {
				return errors.Join(fmt.Errorf("losses are %+v, want one", losses), err)
			}

			return nil
		})
	})
}
