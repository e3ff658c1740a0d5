package consensus_test

import (
	"testing"
	"testing/synctest"
	"time"
)

// Followers learn what is committed although nothing else is sent.
func TestFollowersHearOfCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := form(t, newNetwork(), 3)
		leader := leaderOf(t, peers...)

		for i := range 20 {
			<-time.After(10 * time.Second) // let earlier messages arrive

			index := propose(t, leader, i, 1)
			committed := time.Now()

			for _, p := range peers {
				p.machine.reach(t, index)
			}

			if took := time.Since(committed); took > 5*time.Millisecond {
				t.Errorf("a follower has entry %d %v after the leader", index, took)
			}
		}

		stopAll(t, peers...)
	})
}
