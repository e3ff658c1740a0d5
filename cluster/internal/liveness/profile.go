package liveness

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// repeatProfileAfter is the time after a failed report at which a node sends its profile once more. The failed report
// may have reached the leader after the next one.
const repeatProfileAfter = 10 * time.Second

// profileReceipt identifies a profile that a leader has acknowledged.
type profileReceipt struct {
	leader  segue.NodeID
	term    uint64
	profile ownership.Profile

	withdrawn bool
	offering  bool // the report had standings
}

// Profiles holds the profiles that members reported to this node as their leader.
type Profiles struct {
	sent     profileReceipt // owned by the goroutine that renews the lease
	repeatAt time.Time      // when to resend the profile after a failed report, or zero; owned by the same goroutine
	unproven atomic.Bool    // see [Subsystem.ReportedUnproven]
	Sick     atomic.Bool    // the latest profile has Sick set

	reading sync.Mutex // serializes the calls of [local.Config].Profile, and guards the field below
	latest  ownership.Profile

	mu       sync.Mutex // guards the field below
	reported map[segue.NodeID]request.ProfileBody
}

// reportProfile sends this node's profile unless the leader already has it. It precedes
// each lease renewal, so a leader knows the profile of every node that holds its lease.
func (s *Subsystem) reportProfile(ctx context.Context, leader segue.NodeID) error {
	if s.cfg.Profile == nil {
		return nil
	}

	// Assume that the report will say "unchecked or incompatible" until it is acknowledged. Set the flag before
	// reading the profile, so that a goroutine that changes the profile just after the read learns from
	// ReportedUnproven that the leader may still get the old one.
	s.Profiles.unproven.Store(true)

	if at := s.Profiles.repeatAt; !at.IsZero() && time.Now().After(at) {
		s.Profiles.sent, s.Profiles.repeatAt = profileReceipt{}, time.Time{}
	}

	body := &request.ProfileBody{Inc: s.local.Inc(), Profile: s.ReadProfile(), Withdrawn: s.local.Stop.Load().Withdrawn()}

	if s.cfg.Standings != nil {
		body.Standings = s.cfg.Standings()
	}

	receipt := profileReceipt{
		leader: leader, term: s.local.Raft.Term(), profile: body.Profile, withdrawn: body.Withdrawn, offering: len(body.Standings) > 0,
	}
	if receipt != s.Profiles.sent || receipt.offering {
		if err := request.OpProfile.Tell(ctx, s.local, leader, body); err != nil {
			s.Profiles.sent, s.Profiles.repeatAt = profileReceipt{}, time.Now().Add(repeatProfileAfter) // the report may have arrived

			return err
		}
	}

	s.Profiles.sent = receipt
	s.Profiles.unproven.Store(receipt.profile.Unproven())

	return nil
}

// ReadProfile returns this node's current profile, and records whether it is sick. During a lapse it returns the profile that
// caused it: a node without a lease writes nothing, so a failing store would seem to have recovered.
func (s *Subsystem) ReadProfile() ownership.Profile {
	s.Profiles.reading.Lock()
	defer s.Profiles.reading.Unlock()

	if !s.Lapsing() {
		s.Profiles.latest = s.cfg.Profile()
		s.Profiles.Sick.Store(s.Profiles.latest.Sick != "")
	}

	return s.Profiles.latest
}

// ReportedUnproven reports whether the leader may consider this node's release unchecked or
// incompatible. Unlike [Subsystem.Restricted], it covers reports since the last lease renewal,
// including one that is still in flight.
func (s *Subsystem) ReportedUnproven() bool { return s.Profiles.unproven.Load() }

// record stores the profile in a request of [request.OpProfile].
func (p *Profiles) record(_ context.Context, from segue.NodeID, b *request.ProfileBody) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.reported == nil {
		p.reported = map[segue.NodeID]request.ProfileBody{}
	}

	if former := p.reported[from]; b.Inc >= former.Inc {
		b.Withdrawn = b.Withdrawn || (former.Withdrawn && b.Inc == former.Inc) // an earlier report may arrive late
		p.reported[from] = *b
	}

	return nil
}

// Of returns the last report of a member.
func (p *Profiles) Of(m *ownership.Member) request.ProfileBody {
	p.mu.Lock()
	defer p.mu.Unlock()

	if b := p.reported[m.Node]; b.Inc == m.Inc {
		return b
	}

	return request.ProfileBody{}
}

// Annotate returns a view of t with the profiles of its current members, and drops those
// of former incarnations.
func (p *Profiles) Annotate(t *ownership.Table) *ownership.Table {
	p.mu.Lock()
	defer p.mu.Unlock()

	current := make(map[segue.NodeID]ownership.Profile, len(p.reported))

	for id, b := range p.reported {
		switch {
		case t.Members[id].Inc == b.Inc:
			current[id] = b.Profile
		case uint64(b.Inc) <= t.Index: // a higher Inc, which is the index of a Join, has not been applied here yet
			delete(p.reported, id)
		}
	}

	return t.WithProfiles(current)
}

// Behind returns the shards of which a serving member keeps a copy that is behind.
func (p *Profiles) Behind(t *ownership.Table) map[segue.ShardID]bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	shards := map[segue.ShardID]bool{}

	for id, b := range p.reported {
		for shard, standing := range b.Standings {
			if standing.Behind && t.Serves(id, b.Inc) {
				shards[shard] = true
			}
		}
	}

	return shards
}

// parked sums the parked processes of the live members.
func (p *Profiles) parked(t *ownership.Table) int {
	p.mu.Lock()
	defer p.mu.Unlock()

	total := 0

	for id, b := range p.reported {
		if b.Profile.Parked > 0 && t.Live(id, b.Inc) {
			total += b.Profile.Parked
		}
	}

	return total
}

// Restricted returns the profiles of the members that should not receive shards if others can (see
// [ownership.Profile.Restricted]), as of this node's last lease renewal. By passing them to
// [ownership.Table.WithProfiles], any node can tell which targets the leader prefers.
func (s *Subsystem) Restricted() map[segue.NodeID]ownership.Profile {
	byNode := map[segue.NodeID]ownership.Profile{}

	if grant := s.local.LastGrant.Load(); grant != nil {
		for _, m := range grant.Restricted {
			byNode[m.Node] = m.Profile
		}
	}

	return byNode
}

// restrictedMembers returns the restricted profiles of the live members. It runs on the leader.
func (s *Subsystem) restrictedMembers() []request.MemberProfile {
	var list []request.MemberProfile

	s.local.Machine.View(func(t *ownership.Table) {
		s.Profiles.mu.Lock()
		defer s.Profiles.mu.Unlock()

		for id, b := range s.Profiles.reported {
			if b.Profile.Restricted() && t.Live(id, b.Inc) {
				list = append(list, request.MemberProfile{Node: id, Profile: b.Profile})
			}
		}
	})

	return list
}
