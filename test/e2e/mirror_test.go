//go:build e2e && unix

package e2e_test

import (
	"context"
	"errors"
	"syscall"
	"testing"
)

// A mirror dies, or stands still, in the bake: its owners go on without it, and
// nothing is lost, neither then nor on the way back.
func TestMirrorFailsInTheBake(t *testing.T) {
	t.Parallel()

	for _, how := range []string{"killed", "stopped", "the leader is killed"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()

			ctx, cancel := context.WithTimeout(context.Background(), 3*within)
			defer cancel()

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
				at.setAway(true)
				at.freeze(t)
				l.progressed(ctx, 3)
				at.signal(t, syscall.SIGCONT)
				at.setAway(false)
			} else {
				at.kill()
			}

			l.progressed(ctx, 2)

			for shard, got := range f.undo(ctx, l, at.Name) {
				if got != kept {
					t.Errorf("the processes of shard %d were %v, want %v", shard, got, kept)
				}
			}
		})
	}
}
