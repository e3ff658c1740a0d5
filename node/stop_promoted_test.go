package node_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/node"
)

// A mirror may be promoted after it has stopped serving. Its owner then exits cleanly, so the mirror must not.
func TestMirrorIsPromotedWhileItStops(t *testing.T) {
	t.Parallel()

	const oneWay = 10 * time.Millisecond

	for _, level := range []node.Durability{node.DurabilityOff, node.DurabilitySync} {
		for gap := 4 * oneWay; gap < 10*oneWay; gap += oneWay {
			inRack(t, fmt.Sprint(level, "/", gap), node.Config{Durability: level}, func(t *testing.T, r *rack) {
				t.Helper()

				r.cfg.Kinds = []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1), node.Mirrors(1))}
				pair := r.form(2)

				r.block(transport.Handoff)
				third := r.boot(2, 2)
				r.WaitReady(third)
				r.Network().Delay(func(_, _ netip.Addr) time.Duration { return oneWay })

				pair[0].Terminate()
				time.Sleep(gap) // in simulated time; only some gaps let the promotion overtake the stop

				if r.Stop(pair...) == nil {
					t.Errorf("both nodes exited cleanly; a read on the third returns %v", r.read(third, time.Minute))
				}
			})
		}
	}
}
