package traffic

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/segue-cluster/segue/node/internal/release/inflight"
	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
)

// sharedSpace holds the addresses of RFC 6598, which some clusters give to their proxies.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// ClientOf returns a hash of a request's client that is equal on all nodes.
func ClientOf(r *http.Request) uint64 {
	sum := sha256.Sum256([]byte(identify(r)))

	return binary.BigEndian.Uint64(sum[:])
}

// identify returns the most stable identifier of a request's client. A client can forge it, but gains only the choice of its release.
func identify(r *http.Request) string {
	if addr := forwardedFor(r.Header); addr != "" {
		return addr
	}

	// Use only a public address. A private one may be that of a proxy, with all clients behind it.
	host := withoutPort(r.RemoteAddr)
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsGlobalUnicast() && !ip.IsPrivate() && !sharedSpace.Contains(ip) {
		return host
	}

	// A page, its assets and its sockets must reach the same release, though their credentials differ.
	if agent := r.UserAgent(); strings.HasPrefix(agent, "Mozilla/") {
		return agent + r.Header.Get("Accept-Language")
	}

	if credentials := cmp.Or(r.Header.Get("Authorization"), r.Header.Get("Cookie")); credentials != "" {
		return credentials
	}

	if link.Upgrades(r) || inflight.FollowsEvents(r) {
		return host + r.URL.Path // a reconnect changes the port, and often a cursor in the query
	}

	return r.RemoteAddr
}

// forwardedFor returns the client's address according to the first proxy, or "".
func forwardedFor(h http.Header) string {
	if first, _, _ := strings.Cut(cmp.Or(h.Get("X-Forwarded-For"), h.Get("X-Real-Ip")), ","); first != "" {
		return withoutPort(strings.TrimSpace(first))
	}

	first, _, _ := strings.Cut(h.Get("Forwarded"), ",")
	for pair := range strings.SplitSeq(first, ";") {
		if name, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.EqualFold(name, "for") {
			return withoutPort(strings.Trim(value, `"`))
		}
	}

	return ""
}

func withoutPort(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}

	return strings.Trim(addr, "[]")
}
