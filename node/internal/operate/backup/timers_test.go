package backup_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/seguetest"
)

func TestRestoredTimers(t *testing.T) {
	kind := &admin.RestoreSelection{Kinds: []string{"account"}}

	for name, test := range map[string]struct {
		options admin.RestoreOptions
		due     [2]time.Duration // after the backup, which is restored when it is 30 s old
	}{
		"resume":                    {admin.RestoreOptions{Select: kind}, [2]time.Duration{40 * time.Second, 90 * time.Second}},
		"original":                  {admin.RestoreOptions{Select: kind, Timers: admin.TimersOriginal}, [2]time.Duration{0, time.Minute}},
		"original in a new cluster": {admin.RestoreOptions{Timers: admin.TimersOriginal}, [2]time.Duration{0, time.Minute}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := testcluster.Volatile(seguetest.New(t))
				n := c.Start(v1())

				target := n
				if test.options.Select == nil {
					target = testcluster.Volatile(seguetest.New(t)).Start(v1())
				}

				call(t, n, account(0), later{10})
				call(t, n, account(1), later{60})

				file, b := backUp(t, n)
				c.Advance(30 * time.Second)

				if _, err := restore(t, target, file, test.options); err != nil {
					t.Fatal(err)
				}

				for i, due := range test.due {
					if due > 0 {
						c.Advance(time.Until(b.Started.Add(due - time.Second)))
						wantCents(t, target, account(i), 0)
					}

					c.Advance(2 * time.Second)
					wantCents(t, target, account(i), 1)
				}

				_, err := restore(t, target, file, admin.RestoreOptions{Select: kind, Timers: "sooner"})
				wantError(t, err, segue.ErrBadRequest, "original or resume")
			})
		})
	}
}
