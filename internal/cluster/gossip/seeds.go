package gossip

import (
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// cachedFor is how long a resolver may answer with outdated addresses. The value is the DNS cache time of Kubernetes.
const cachedFor = 30 * time.Second

// dockerResolver knows the healthy tasks of a service itself. If there are none, it asks other servers, and fails where it reaches none.
const dockerResolver = "127.0.0.11:53"

// A PendingSeed is a seed that may belong to a cluster that this node has not found yet.
type PendingSeed struct {
	// Addr is its "ip:port", or its name while the lookup is outstanding.
	Addr string
	// Silent is set once an attempt has ended without a response.
	Silent bool
	// Foreign is set if the seed responded with a different cookie.
	Foreign bool
	// Refused is set if no node was listening at the seed.
	Refused bool
	// Cached is set for a name whose addresses may date from before this node's start, or which has none.
	Cached bool
}

// PendingSeeds returns the seeds that have neither sent their member list nor refused the connection, sorted by
// address. A failed member of a formed cluster counts as a seed, and a DNS name that does not exist is not pending.
// If a seed is not pending, any members learned from it are visible to a later call of [Gossip.Members].
//
// With [Config].SeedsListAll, only the listed addresses count. One that refuses is pending, because a node may
// be restarting there. So is a name, until it has resolved so late that the answer must list all older nodes.
func (g *Gossip) PendingSeeds() []PendingSeed { return g.seeds.pending(g.cfg.Seeds, g.Members()) }

// HungUpSeeds returns the sorted addresses of the seeds whose last attempt ended with [ErrHungUp].
func (g *Gossip) HungUpSeeds() []string {
	g.seeds.mu.Lock()
	defer g.seeds.mu.Unlock()

	var addrs []string

	for addr, last := range g.seeds.attempts {
		if last.hungUp {
			addrs = append(addrs, addr.String())
		}
	}

	slices.Sort(addrs)

	return addrs
}

// LookupFails reports whether the last lookup of a seed has failed without showing that the name has no addresses.
func (g *Gossip) LookupFails() bool {
	g.seeds.mu.Lock()
	defer g.seeds.mu.Unlock()

	return slices.ContainsFunc(g.cfg.Seeds, func(seed string) bool { return g.seeds.failed[seed] })
}

// seedTracker records what the seeds resolve to and the last attempt to contact each address.
type seedTracker struct {
	listsAll bool // Config.SeedsListAll
	started  time.Time

	mu       sync.Mutex // guards the fields below
	resolved map[string][]netip.AddrPort
	timedOut map[string]bool // names whose last lookup timed out
	failed   map[string]bool // names whose last lookup did not show whether they have addresses
	uncached map[string]bool // names whose last lookup succeeded, with an answer that is newer than this node
	attempts map[netip.AddrPort]attempt
}

type attempt struct {
	ended     time.Time
	responded bool
	foreign   bool // the response was a cookie mismatch
	refused   bool
	hungUp    bool
}

// lookedUp records the result of resolving a seed.
func (s *seedTracker) lookedUp(seed string, addrs []netip.AddrPort, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.resolved == nil {
		s.resolved, s.timedOut = map[string][]netip.AddrPort{}, map[string]bool{}
		s.uncached, s.failed = map[string]bool{}, map[string]bool{}
	}

	s.uncached[seed] = err == nil && time.Since(s.started) > cachedFor+lookupTimeout

	netErr, ok := errors.AsType[net.Error](err)
	s.timedOut[seed] = ok && netErr.Timeout()

	// A failing resolver is no evidence that the addresses it gave before are gone.
	dnsErr, ok := errors.AsType[*net.DNSError](err)
	if ok && !dnsErr.IsNotFound {
		addrs = s.resolved[seed]
	}

	s.failed[seed] = ok && !dnsErr.IsNotFound && dnsErr.Server != dockerResolver

	s.resolved[seed] = addrs
}

// contacted records the result of exchanging member lists with addr: nil, or an error as translated by [explain].
func (s *seedTracker) contacted(addr netip.AddrPort, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.attempts == nil {
		s.attempts = map[netip.AddrPort]attempt{}
	}

	foreign := errors.Is(err, ErrCookieMismatch)
	refused := err != nil && isRefusal(err)
	s.attempts[addr] = attempt{
		ended: time.Now(), responded: err == nil || foreign || refused,
		foreign: foreign, refused: refused, hungUp: errors.Is(err, ErrHungUp),
	}
}

// isRefusal reports whether an error shows that no node of this cluster is at an address. A cookie mismatch does
// not, because this node's cookie may be the wrong one. A refused connection is matched by its text, because
// memberlist does not wrap dial errors.
func isRefusal(err error) bool {
	//stylecheck:prose memberlist flattens the operating system's error
	return errors.Is(err, ErrHungUp) || errors.Is(err, errUnencrypted) || strings.Contains(err.Error(), "refused")
}

// prioritize sorts the addresses to contact, least recently tried first, and forgets the
// attempts on all others.
func (s *seedTracker) prioritize(addrs []netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()

	maps.DeleteFunc(s.attempts, func(a netip.AddrPort, _ attempt) bool { return !slices.Contains(addrs, a) })
	slices.SortStableFunc(addrs, func(a, b netip.AddrPort) int { return s.attempts[a].ended.Compare(s.attempts[b].ended) })
}

func (s *seedTracker) pending(seeds []string, members []Member) []PendingSeed {
	s.mu.Lock()
	defer s.mu.Unlock()

	var list []PendingSeed

	for _, seed := range seeds {
		switch _, done := s.resolved[seed]; {
		case s.listsAll && !s.uncached[seed]:
			list = append(list, PendingSeed{Addr: seed, Cached: true})
		case !done || s.timedOut[seed]:
			list = append(list, PendingSeed{Addr: seed, Silent: done})
		}
	}

	for addr, since := range s.awaited(seeds, members) {
		last, tried := s.attempts[addr]
		stale := last.ended.Before(since)
		seed := PendingSeed{Addr: addr.String(), Silent: tried && !last.responded, Foreign: last.foreign}
		seed.Refused = s.listsAll && last.refused && !stale

		if !last.responded || stale || seed.Foreign || seed.Refused {
			list = append(list, seed)
		}
	}

	slices.SortFunc(list, func(a, b PendingSeed) int { return strings.Compare(a.Addr, b.Addr) })

	return list
}

// awaited returns the addresses that must respond, each with the time before which a response does not count.
func (s *seedTracker) awaited(seeds []string, members []Member) map[netip.AddrPort]time.Time {
	awaited := map[netip.AddrPort]time.Time{}

	for _, seed := range seeds {
		for _, addr := range s.resolved[seed] {
			awaited[addr] = time.Time{}
		}
	}

	for _, m := range members {
		since, listed := awaited[m.GossipAddr]

		counts := m.Status == StatusFailed && !m.Meta.Flags.Has(FlagVirgin)
		if s.listsAll {
			counts = listed
		}

		if counts && m.Since.After(since) {
			awaited[m.GossipAddr] = m.Since
		}
	}

	for _, m := range members {
		if m.Status.Live() {
			delete(awaited, m.GossipAddr)
		}
	}

	return awaited
}
