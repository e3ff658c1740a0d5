package bench

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/base/histogram"
)

// A Peer is another system that can move state between servers, and with which Segue is compared. It moves as many
// bytes as Segue does, in the same run.
type Peer string

// The peers.
const (
	Redis  Peer = "redis"
	Erlang Peer = "erlang"
)

// Peers returns all peers.
func Peers() []Peer { return []Peer{Redis, Erlang} }

// batches returns the batch sizes with which a peer moves states. Only the fastest move is reported.
func batches() []int { return []int{100, 1000} }

// programs returns the executables that a peer needs, and their Debian package.
func (p Peer) programs() (names []string, from string) {
	switch p {
	case Redis:
		return []string{"redis-server"}, "redis-server"
	case Erlang:
		return []string{"erl", "erlc", "epmd"}, "erlang-base"
	}

	return nil, ""
}

// installed returns an error that says what to install, if something is missing.
func (p Peer) installed() error {
	names, from := p.programs()

	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			return fmt.Errorf("peer %s: %s was not found: install it (apt-get install %s), or remove %s from --peers", p, name, from, p)
		}
	}

	return nil
}

// valid returns an error for an unknown peer.
func (p Peer) valid() error {
	if slices.Contains(Peers(), p) {
		return nil
	}

	return fmt.Errorf("peer %q: want %s", p, strings.Trim(fmt.Sprint(Peers()), "[]"))
}

// peers runs the handoff benchmark on each configured peer.
func (b *bench) peers(ctx context.Context) error {
	for _, p := range b.Peers {
		err := b.watched(ctx, string(p), func(ctx context.Context) error {
			switch p {
			case Redis:
				return b.redis(ctx)
			case Erlang:
				return b.erlang(ctx)
			}

			return nil
		})
		if err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
	}

	return nil
}

// moved is the result of one move by a peer.
type moved struct {
	spent

	served        time.Duration    // duration of the move plus that of one call to every process afterwards
	client, pause [3]time.Duration // p50, p99 and maximum; pause is 0 if the peer does not report it
	calls         uint64           // number of calls by the background client
}

func quantiles(h *histogram.Histogram) [3]time.Duration {
	return [3]time.Duration{h.Quantile(0.5), h.Quantile(0.99), h.Max()}
}

// best returns the fastest of several moves.
func best(list []moved) moved {
	return slices.MinFunc(list, func(a, b moved) int { return cmp.Compare(a.wall, b.wall) })
}

// addBest adds the figures of a peer's fastest move.
func (b *bench) addBest(name string, list []moved) {
	m := best(list)
	b.addSpent(name, m.spent)
	b.addServed(name, m.served)
	b.addLatencies(name, &m)
}

// addToPeers adds the ratios of Segue's figures to those of the peers in the current run.
func (b *bench) addToPeers() {
	for _, p := range b.Peers {
		for _, move := range [...]string{"transformed", "peace"} {
			wall := string(p) + "." + move + ".wall"
			b.addRatio(wall+".to_baseline", wall, baselineMove+".wall", "carts, relative to Segue's unpaced move without a client")

			for _, figure := range [...]string{"wall", "cpu", "with_first_calls", "pause.p50"} {
				name := "." + move + "." + figure
				b.addRatio("handoff"+name+".to_"+string(p), "handoff"+name,
					string(p)+name, "processes, relative to "+string(p)+" in the same run")
			}
		}
	}
}

// addLatencies reports the client latencies and process pauses of a peer's move.
func (b *bench) addLatencies(name string, m *moved) {
	for i, q := range [...]string{"p50", "p99", "max"} {
		b.report.add(name+".client."+q, milliseconds, float64(m.client[i])/float64(time.Millisecond), m.calls, ofClient)

		if m.pause[i] > 0 {
			b.report.add(name+".pause."+q, milliseconds, float64(m.pause[i])/float64(time.Millisecond), uint64(b.Processes),
				"processes, by their own clocks")
		}
	}
}

// cutPort splits an address into host and port.
func cutPort(addr string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(addr)
	if err != nil {
		return "", "", fmt.Errorf("address: %w", err)
	}

	return host, port, nil
}
