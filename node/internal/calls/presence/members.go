// Package presence tracks the members of a process: named clients, not cluster nodes, that are attached to it.
// Each node periodically renews the members that are connected to it, and a timer of the process expires those
// that are not renewed. See docs/internals/streams.md.
package presence

import (
	"cmp"
	"slices"
	"time"

	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// The messages of a kind with presence. Their names are stored, and part of the wire format.
const (
	RenewMessage = kind.PresenceRenewal
	TickMessage  = kind.PresenceTick // also the ID of its timer
)

const (
	// MinGrace is the shortest grace period, for which a member stays present after it has disconnected.
	MinGrace = time.Second
	// MaxMemberBytes limits the name of a member.
	MaxMemberBytes = 256

	ticksPerGrace = 4
	// The number of ticks without a renewal that expire a member. Two extra ticks guarantee the full grace period:
	// the first tick may directly follow a renewal, and the member may stay connected until just before the next
	// renewal.
	maxTicks = ticksPerGrace + 2
)

// The bodies of the messages. Their shapes are in users' lock files, and must never change.
type (
	// A Renewal lists members that are attached at a node.
	Renewal struct {
		Members []string
		Public  bool // the members attached through the gateway
	}
	// Renewed has the interval of renewals.
	Renewed struct{ Interval time.Duration }
	// A Tick ages all members.
	Tick struct{}
)

// Interval returns the time between two ticks, and between two renewals.
func Interval(grace time.Duration) time.Duration { return grace / ticksPerGrace }

// A Set maps each member to the number of ticks since its last renewal. Ticks are counted instead of
// time, so an outage of the process expires no member, and clocks need not agree.
type Set = section.Map[string, uint8]

// Renew resets the age of members, and calls joined for each new one. If joined fails, the member is not added.
func Renew(set *Set, members []string, joined func(member string) error) (first error) {
	for _, member := range members {
		known := set.Has(member)
		set.Set(member, 0)

		if known {
			continue
		}

		err := joined(member)
		if err != nil {
			set.Delete(member)

			first = cmp.Or(first, err)
		}
	}

	return first
}

// age counts a tick, and calls left for each member that expires. If left fails, the member stays until the next
// tick.
func age(set *Set, left func(member string) error) (first error) {
	for _, member := range slices.Sorted(set.Keys()) {
		ticks, present := set.Get(member)
		if !present { // the handler of an earlier departure has evicted it
			continue
		}

		if ticks < maxTicks-1 {
			set.Set(member, ticks+1)

			continue
		}

		set.Delete(member)

		err := left(member)
		if err != nil {
			set.Set(member, ticks)

			first = cmp.Or(first, err)
		}
	}

	return first
}
