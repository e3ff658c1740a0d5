//go:build scenarios

package service_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// A new node stops during the bake, and the release hangs on the node that took its shards.
func TestDrainKeepsTheMirrorsOfABake(t *testing.T) {
	const bake = 3 * time.Minute

	for _, end := range []string{"undo", "finalize"} {
		t.Run(end, func(t *testing.T) {
			onEverySite(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				var hangs atomic.Bool

				old := s.start(hangingRelease(t, "1.0.0", new(atomic.Bool)))
				leaving := s.start(hangingRelease(t, "2.0.0", &hangs))
				eachKey(func(key string) { expect(t, old, key, "write", 1) })

				ro, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0", BakeMS: bake.Milliseconds(), Stages: []int{100}})
				must(t, err)
				s.WaitRollout(ro.Revision)

				s.start(hangingRelease(t, "2.0.0", &hangs))
				s.Advance(5 * time.Second) // until it can take shards
				must(t, s.Stop(leaving))
				wantMirrors(s, old.Name().String())

				if end == "finalize" {
					s.Advance(bake)
					wantMirrors(s, "")

					return
				}

				eachKey(func(key string) { expect(t, old, key, "arm", 1) })
				hangs.Store(true)
				s.Advance(2 * time.Minute)
				s.Undo()

				eachKey(func(key string) { expect(t, old, key, "get", 101) })
				wantMirrors(s, "")
				s.wantNoLosses()
			})
		})
	}
}

// wantMirrors waits until the named node mirrors every shard, or none has a mirror if the name is empty.
func wantMirrors(s *site, name string) {
	s.t.Helper()
	s.Eventually(func() error {
		owners, err := s.Admin().Owners(s.t.Context(), admin.OwnerFilter{})
		for _, o := range owners {
			if o.Mirror != name {
				return fmt.Errorf("shard %d is mirrored by %q, want %q", o.Shard, o.Mirror, name)
			}
		}

		return err
	})
}
