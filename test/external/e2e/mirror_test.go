//go:build e2e && unix

package e2e_test

import (
	"errors"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// A mirror dies, or stands still, in the bake: its owners go on without it, and
// nothing is lost, neither then nor on the way back.
func TestMirrorFailsInTheBake(t *testing.T) {
	t.Parallel()

	for _, how := range []string{"killed", "stopped", "the leader is killed"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()

			ctx := fleettest.Context(t, 3*within)

			f, l := bake(ctx, t)

			var at *child

			f.until(ctx, "there is a leader", func() error {
				leader := f.leader(ctx)
				if leader == nil {
					return errors.New("there is none")
				}

				for _, c := range f.nodes[:shards] {
					if (c == leader) == (how == "the leader is killed") {
						at = c
					}
				}

				if at == nil {
					return errors.New("no old node leads")
				}

				return nil
			})

			if how == "stopped" {
				at.freeze(t)
				l.progressed(ctx, 3)
				at.thaw(t)
			} else {
				at.kill()
			}

			l.progressed(ctx, 2)
			wantKept(t, f.undo(ctx, l, at.Name))
		})
	}
}
