package transport

import (
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	failuresPerSecond = 10
	failureBurst      = 50

	trustedFactor = 20               // multiplies both limits for an address from which a node has connected
	trustedFor    = 10 * time.Minute // how long the raised limits last after a node's latest connection

	maxAddresses   = 4096 // the number of addresses tracked
	evictionSample = 16   // the number of candidates for each eviction
)

// A limiter bounds the rate of failed connections with a token bucket per address. A connection takes a token when
// it is accepted and returns it once it is authenticated.
type limiter struct {
	mu      sync.Mutex // guards the fields below
	buckets map[netip.Prefix]*bucket
}

type bucket struct {
	tokens  float64
	filled  time.Time // when tokens was last updated
	trusted time.Time // when the raised limits expire
}

func newLimiter() *limiter { return &limiter{buckets: make(map[netip.Prefix]*bucket)} }

// take consumes a token of addr, and reports false if there is none.
func (l *limiter) take(addr netip.Prefix, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	b := l.buckets[addr]
	if b == nil {
		l.forget(now)

		b = &bucket{tokens: failureBurst, filled: now}
		l.buckets[addr] = b
	}

	b.fill(now)

	if b.tokens < 1 {
		return false
	}

	b.tokens--

	return true
}

// trust refunds the token of an authenticated connection, and raises the limits of its address.
func (l *limiter) trust(addr netip.Prefix, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	b := l.buckets[addr]
	if b == nil {
		b = &bucket{tokens: failureBurst, filled: now}
		l.buckets[addr] = b
	}

	b.fill(now)

	if !now.Before(b.trusted) {
		b.tokens += failureBurst * (trustedFactor - 1) // fill the added capacity
	}

	b.trusted = now.Add(trustedFor)
	b.tokens = min(b.tokens+1, b.size(now))
}

// forget frees a slot if the table is full. It samples a few addresses in random map order and drops the untrusted
// ones whose buckets are full. Failing that, it evicts one address, preferably an untrusted one.
func (l *limiter) forget(now time.Time) {
	if len(l.buckets) < maxAddresses {
		return
	}

	var victim netip.Prefix

	seen, found := 0, false

	for addr, b := range l.buckets {
		b.fill(now)

		untrusted := !now.Before(b.trusted)
		if untrusted && b.tokens >= failureBurst {
			delete(l.buckets, addr)

			continue
		}

		if !found || untrusted {
			victim, found = addr, true
		}

		seen++
		if seen == evictionSample {
			break
		}
	}

	if len(l.buckets) >= maxAddresses {
		delete(l.buckets, victim)
	}
}

func (b *bucket) fill(now time.Time) {
	size := b.size(now)
	b.tokens = min(b.tokens+now.Sub(b.filled).Seconds()*failuresPerSecond*size/failureBurst, size)
	b.filled = now
}

func (b *bucket) size(now time.Time) float64 {
	if now.Before(b.trusted) {
		return failureBurst * trustedFactor
	}

	return failureBurst
}

// addressOf returns the limiter's key: an IPv4 address, or the /64 of an IPv6 address, since one subscriber
// usually has the whole prefix.
func addressOf(addr net.Addr) netip.Prefix {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok {
		return netip.Prefix{}
	}

	ip := tcp.AddrPort().Addr().Unmap().WithZone("")

	bits := ip.BitLen()
	if ip.Is6() {
		bits = 64
	}

	p, err := ip.Prefix(bits)
	if err != nil {
		return netip.Prefix{}
	}

	return p
}
