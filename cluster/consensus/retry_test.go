package consensus_test

import (
	"testing"
	"testing/synctest"
	"time"
)

// However long a follower was cut off, it gets the log at once when it is back,
// whether it stayed a follower or became a candidate meanwhile. After a minute raft
// has reached the longest pause between its tries.
func TestFollowerIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const soon = 3 * time.Second

		n := newNetwork()
		peers := form(t, n, 3)
		leader := leaderOf(t, peers...)
		cut := without(peers, leader)[0]

		for i, away := range []time.Duration{time.Second, time.Minute, 5 * time.Minute} {
			n.isolate(cut.ID())
			propose(t, leader, 10*i, 10)
			<-time.After(away)
			n.heal(cut.ID())

			healed := time.Now()
			index := propose(t, leader, 10*i+5, 1)
			cut.machine.reach(t, index)

			if took := time.Since(healed); took > soon {
				t.Errorf("after %v away the follower gets the log %v later, want at most %v", away, took, soon)
			}
		}

		stopAll(t, peers...)
	})
}
