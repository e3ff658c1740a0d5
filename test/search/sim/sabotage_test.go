//go:build simulation

package sim_test

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

// tries limits the variants of a plan. A fault must fall between two steps of a session, and changes to the code shift
// that window.
const tries = 60

// Each guard is disabled in turn, and a plan that is known to depend on it must find a violation. With all guards
// enabled, the same plan must pass.
func TestWithoutAGuard(t *testing.T) {
	for _, test := range []struct {
		guard  sabotage.Guard
		fence  time.Duration
		faults func(try int) []fault
	}{
		{sabotage.Lease, 5 * time.Second, func(int) []fault {
			return []fault{{kind: isolated, at: 8 * time.Second, last: 12 * time.Second, a: 1}}
		}},
		{sabotage.Patience, 30 * time.Second, func(int) []fault {
			return []fault{{kind: isolated, at: 8 * time.Second, last: 4 * time.Second, a: 1}}
		}},
		{sabotage.Account, 5 * time.Second, func(int) []fault {
			return []fault{{kind: killed, at: 8 * time.Second, last: 5 * time.Second, a: 1}}
		}},
		{sabotage.Removal, 30 * time.Second, func(int) []fault {
			return []fault{{kind: forced, at: 8 * time.Second, a: 1}}
		}},
		{sabotage.Fence, 30 * time.Second, func(int) []fault {
			return []fault{{kind: isolated, at: 8 * time.Second, last: 12 * time.Second, a: 1}}
		}},
		{sabotage.Memory, 30 * time.Second, func(int) []fault {
			var faults []fault
			for i := range 30 {
				faults = append(faults, fault{kind: hungUp, at: time.Second + time.Duration(270*i)*time.Millisecond, a: 3})
			}

			return append(faults, fault{kind: slow, last: 10 * time.Second, a: 3})
		}},
		// The target of a rollout dies in the middle of a session.
		{sabotage.StoreBeforeRelease, 5 * time.Second, func(try int) []fault {
			return []fault{
				{kind: slow, last: 3 * time.Second, a: 3},
				{kind: moved, at: time.Second},
				{kind: killed, at: time.Duration(1700+50*try) * time.Millisecond, last: time.Second, a: 3},
			}
		}},
		// Two of three voters elect a leader without the first. One of the two restarts, and holds an election with the
		// first while the leader is partitioned.
		{sabotage.Vote, 5 * time.Second, func(try int) []fault {
			first, leader := try%3, (try%3+1+try/3%2)%3

			return []fault{
				{kind: isolated, at: 2 * time.Second, last: 6 * time.Second, a: first},
				{kind: isolated, at: 7 * time.Second, last: 8 * time.Second, a: leader},
				{kind: killed, at: 7 * time.Second, last: time.Second, a: 3 - first - leader},
			}
		}},
	} {
		t.Run(test.guard.String(), func(t *testing.T) {
			defer sabotage.TurnOff(sabotage.None)

			for try := range tries {
				p := draw(uint64(1+try/20), 0)
				p.old = 3
				p.new = 1
				p.voters = 3
				p.shards = 8
				p.durable = test.guard == sabotage.Vote
				p.clients = 16
				p.rest = 30 * time.Millisecond
				p.processes = 64
				p.fence, p.gentle = test.fence, test.fence > 10*time.Second
				p.rounds = []round{{length: 3 * time.Second, faults: test.faults(try % 20)}}

				sabotage.TurnOff(test.guard)

				if r := simulate(t, p); r.violated() {
					t.Logf("try %d noticed %s", try, r.violations[0])
					sabotage.TurnOff(sabotage.None)
					simulate(t, p).check(t)

					return
				}
			}

			t.Error("no violation was found with the guard disabled")
		})
	}
}
