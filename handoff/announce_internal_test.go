package handoff

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A node takes calls an instant before its driver runs. An announcement from that instant must not block the shard.
func TestAnnouncementBeforeRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		announced := make(chan ShardEpoch, 1)

		d, err := NewDriver(Config{
			Self: pairTarget, Shards: 1, Host: idleHost{}, Arbiter: &slowArbiter{}, Moment: func() Moment { return Moment{Now: 1, Lease: true} },
			Dial:     func(context.Context, segue.NodeID) (net.Conn, error) { return nil, errors.New("nobody answers") },
			Announce: func(_ context.Context, at ShardEpoch) error { announced <- at; return nil },
		})
		if err != nil {
			t.Fatal(err)
		}

		d.Applied(0, view.View{Index: 2, Owner: pairTarget, Epoch: 1})
		d.Request(0, donor, &Request{N: 1}, 1)

		go d.Run(t.Context())

		synctest.Wait()

		if len(announced) == 0 {
			t.Error("the shard's first process was not announced")
		}
	})
}
