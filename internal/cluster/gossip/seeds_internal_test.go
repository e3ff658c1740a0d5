package gossip

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"
)

func TestPendingSeedsThatListAll(t *testing.T) {
	t.Parallel()

	const seed = "nodes:7946"

	var (
		s       = seedTracker{listsAll: true, started: time.Now()}
		members []Member
		addr    = netip.MustParseAddrPort("10.0.0.1:7946")
		cached  = PendingSeed{Addr: seed, Cached: true}
	)

	check := func(when string, want ...PendingSeed) {
		t.Helper()

		if got := s.pending([]string{seed}, members); !slices.Equal(got, want) {
			t.Errorf("%s: pending = %v, want %v", when, got, want)
		}
	}

	s.lookedUp(seed, []netip.AddrPort{addr}, nil)
	s.contacted(addr, nil)
	check("an early answer", cached)

	s.started = s.started.Add(-time.Minute)

	check("time has passed without a lookup", cached)

	for _, err := range []*net.DNSError{{IsTimeout: true}, {IsTemporary: true}, {IsNotFound: true}} {
		s.lookedUp(seed, nil, err)
		check("the lookup failed", cached)
	}

	s.lookedUp(seed, []netip.AddrPort{addr}, nil)
	check("a late answer")

	members = []Member{{GossipAddr: addr, Status: StatusLeft, Since: time.Now().Add(time.Second)}}

	check("answered, then stopped", PendingSeed{Addr: addr.String()})

	members[0].Since = s.started

	s.contacted(addr, explain(addr, syscall.ECONNREFUSED))
	check("refused", PendingSeed{Addr: addr.String(), Refused: true})

	members[0].Status = StatusFailed

	s.lookedUp(seed, nil, nil)
	check("a failed member that is no longer listed")
}

func TestPendingSeeds(t *testing.T) {
	t.Parallel()

	const seed = "nodes:7946"

	var (
		s       seedTracker
		members []Member
		addr    = netip.MustParseAddrPort("10.0.0.1:7946")
		silent  = PendingSeed{Addr: addr.String(), Silent: true}
	)

	check := func(when string, want ...PendingSeed) {
		t.Helper()

		if got := s.pending([]string{seed}, members); !slices.Equal(got, want) {
			t.Errorf("%s: pending = %v, want %v", when, got, want)
		}
	}

	check("before the lookup", PendingSeed{Addr: seed})
	s.lookedUp(seed, nil, &net.DNSError{IsTimeout: true})
	check("lookup timed out", PendingSeed{Addr: seed, Silent: true})
	s.lookedUp(seed, nil, &net.DNSError{IsNotFound: true})
	check("no such name")
	s.lookedUp(seed, []netip.AddrPort{addr}, nil)
	check("resolved", PendingSeed{Addr: addr.String()})

	for _, err := range []error{os.ErrDeadlineExceeded, syscall.EHOSTUNREACH} {
		s.contacted(addr, explain(addr, err))
		check(err.Error(), silent)
	}

	s.lookedUp(seed, nil, &net.DNSError{IsTemporary: true})
	check("resolver failed", silent)

	s.contacted(addr, ErrCookieMismatch)
	check("another cookie", PendingSeed{Addr: addr.String(), Foreign: true})

	for _, err := range []error{syscall.ECONNREFUSED, syscall.ECONNRESET} {
		s.contacted(addr, explain(addr, err))
		check(err.Error())
	}

	s.contacted(addr, nil)
	check("answered")

	members = []Member{{GossipAddr: addr, Status: StatusFailed, Since: time.Now().Add(time.Second)}}

	check("answered, then failed", PendingSeed{Addr: addr.String()})

	untried := netip.MustParseAddrPort("10.0.0.2:7946")
	order := []netip.AddrPort{addr, untried}

	s.prioritize(order)
	if order[0] != untried {
		t.Errorf("order of contacts = %v, want %v first", order, untried)
	}
}
