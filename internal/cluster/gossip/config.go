package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
)

// Limits of a [Config].
const (
	// KeyLen is the length of the gossip key, in bytes: AES-256.
	KeyLen = 32
	// MaxClusterLen is the longest name of a cluster, in bytes.
	MaxClusterLen = 200
	// MaxSeeds is the largest number of seeds.
	MaxSeeds = 64
)

// Config configures a [Gossip].
type Config struct {
	// Name is the node's human-readable name. Required.
	Name segue.NodeName
	// Start is the random, nonzero token of this run of the node. Required.
	Start uint64
	// Bind is "host:port" to listen on, for packets (UDP) and streams (TCP).
	// Port 0 takes a free port. Required.
	Bind string
	// Advertise is "host:port" or "host" under which others reach this node, if that is not Bind. A name is
	// resolved once, when Run starts. A missing or zero port means the bound port. If Advertise is empty, the host
	// is that of Bind, or else of Data. If neither names a specific host, it is the local address that routes to a
	// seed, or else that of the default route.
	Advertise string
	// Data is the bound address of the data port, which peers reach at the advertised host
	// and Meta.DataPort. Optional.
	Data netip.AddrPort
	// Cluster is the cluster's name, 1 to 200 bytes. Nodes with a different one are rejected.
	// Required.
	Cluster string
	// Key is the gossip key, 32 bytes. Required.
	Key []byte
	// Accept lists additional keys that peers may use, 32 bytes each; see [Gossip.Rekey].
	Accept [][]byte
	// KeyID identifies Key in error messages, for comparison between nodes. Optional.
	KeyID string
	// Meta is the node's initial metadata; see [Gossip.UpdateMeta].
	Meta Meta
	// Seeds are the "host:port" addresses to join through, at most 64. Names are resolved at
	// every attempt. This node's own address is ignored.
	Seeds []string
	// SeedsListAll states that Seeds resolve to all nodes that exist, running or not, and to no others. It changes
	// which seeds are pending; see [Gossip.PendingSeeds].
	SeedsListAll bool
	// KnownAddrs returns additional seeds that this node remembers. It is called before every
	// attempt, on one goroutine, and must not block. Optional.
	KnownAddrs func() []string
	// LocalState returns bytes to send with each exchange of the whole state, and RemoteState receives those of the
	// peer, which may belong to a [ForeignCluster]. Both are optional, run concurrently and must not block.
	LocalState  func() []byte
	RemoteState func([]byte)
	// Timing sets the pace. Fields that are 0 have the value of [LANTiming].
	Timing Timing
	// Network opens the sockets. Nil is the operating system.
	Network Network
	// Resolver looks up names. Nil is [net.DefaultResolver].
	Resolver Resolver
	// Logger receives membership changes (Info), problems (Warn) and the library's own output
	// (Debug). Nil discards them.
	Logger *slog.Logger
}

// A Resolver looks up the addresses of a host; *[net.Resolver] is one.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Timing sets the pace of gossip. Nodes of one cluster should have the same.
type Timing struct {
	// ProbeInterval is the time between this node's probes, each of which goes to one member. ProbeTimeout is the
	// wait for the answer before other members are asked to probe it indirectly.
	ProbeInterval, ProbeTimeout time.Duration
	// SuspicionMult times ProbeInterval, times the logarithm of the cluster's
	// size, is how long a suspect may refute before it is declared failed.
	SuspicionMult int
	// GossipInterval is the time between two rounds of gossip.
	GossipInterval time.Duration
	// PushPullInterval is the time between two exchanges of the whole state.
	PushPullInterval time.Duration
	// GossipToTheDead is how long a failed member still receives gossip, so that it can refute
	// its failure.
	GossipToTheDead time.Duration
	// StreamTimeout limits a dial, and each step of an exchange over a stream.
	StreamTimeout time.Duration
	// Reconnect is the interval between attempts to reach addresses without a live member,
	// plus up to 10% jitter.
	Reconnect time.Duration
}

// LANTiming returns the pace for one data centre: a crash is seen in about
// 6 s, a healed partition in at most 10 s.
func LANTiming() Timing {
	return Timing{
		ProbeInterval: time.Second, ProbeTimeout: 500 * time.Millisecond, SuspicionMult: 4,
		GossipInterval: 200 * time.Millisecond, PushPullInterval: 10 * time.Second,
		GossipToTheDead: 30 * time.Second, StreamTimeout: 3 * time.Second, Reconnect: 5 * time.Second,
	}
}

// FastTiming returns a pace for tests on one machine, five times faster.
func FastTiming() Timing {
	return Timing{
		ProbeInterval: 200 * time.Millisecond, ProbeTimeout: 100 * time.Millisecond, SuspicionMult: 4,
		GossipInterval: 40 * time.Millisecond, PushPullInterval: 2 * time.Second,
		GossipToTheDead: 6 * time.Second, StreamTimeout: time.Second, Reconnect: time.Second,
	}
}

// Linger is how long the gossip library's goroutines may outlive [Gossip.Run] while a probe
// finishes. They have no effect, but a test that counts goroutines must wait for them.
func (t Timing) Linger() time.Duration { return t.withDefaults().ProbeInterval * (awarenessMax + 1) }

func (t Timing) withDefaults() Timing {
	d := LANTiming()

	for _, f := range [...]struct{ field, fallback *time.Duration }{
		{&t.ProbeInterval, &d.ProbeInterval},
		{&t.ProbeTimeout, &d.ProbeTimeout},
		{&t.GossipInterval, &d.GossipInterval},
		{&t.PushPullInterval, &d.PushPullInterval},
		{&t.GossipToTheDead, &d.GossipToTheDead},
		{&t.StreamTimeout, &d.StreamTimeout},
		{&t.Reconnect, &d.Reconnect},
	} {
		if *f.field == 0 {
			*f.field = *f.fallback
		}
	}

	if t.SuspicionMult == 0 {
		t.SuspicionMult = d.SuspicionMult
	}

	return t
}

// Validate reports all problems of t.
func (t Timing) Validate() error {
	var errs []error

	for _, f := range [...]struct {
		what string
		d    time.Duration
	}{
		{"probe interval", t.ProbeInterval},
		{"probe timeout", t.ProbeTimeout},
		{"gossip interval", t.GossipInterval},
		{"push/pull interval", t.PushPullInterval},
		{"gossip to the dead time", t.GossipToTheDead},
		{"stream timeout", t.StreamTimeout},
		{"reconnect interval", t.Reconnect},
	} {
		if f.d < 0 {
			errs = append(errs, fmt.Errorf("timing: %s %v is negative", f.what, f.d))
		}
	}

	if t.SuspicionMult < 0 {
		errs = append(errs, fmt.Errorf("timing: suspicion multiplier %d is negative", t.SuspicionMult))
	}

	if d := t.withDefaults(); d.ProbeTimeout >= d.ProbeInterval {
		errs = append(errs, fmt.Errorf("timing: probe timeout %v is not below the probe interval %v", d.ProbeTimeout, d.ProbeInterval))
	}

	return errors.Join(errs...)
}

// Validate reports all problems of c.
func (c Config) Validate() error {
	errs := []error{c.Name.Validate(), c.Meta.Validate(), c.Timing.Validate()}
	if c.Start == 0 {
		errs = append(errs, errors.New("start token must not be 0"))
	}

	if len(c.Cluster) == 0 || len(c.Cluster) > MaxClusterLen {
		errs = append(errs, fmt.Errorf("cluster name has %d bytes, want 1 to %d", len(c.Cluster), MaxClusterLen))
	}

	if len(c.Key) != KeyLen {
		errs = append(errs, fmt.Errorf("gossip key has %d bytes, want %d", len(c.Key), KeyLen))
	}

	for _, k := range c.Accept {
		if len(k) != KeyLen {
			errs = append(errs, fmt.Errorf("a secondary gossip key has %d bytes, want %d", len(k), KeyLen))
		}
	}

	if c.Meta.Flags.Has(FlagLeaving) {
		errs = append(errs, errors.New("meta: the leaving flag cannot be set directly"))
	}

	if _, _, err := splitHostPort(c.Bind); err != nil {
		errs = append(errs, fmt.Errorf("bind address: %w", err))
	}

	if c.Advertise != "" {
		if _, _, err := splitAdvertise(c.Advertise); err != nil {
			errs = append(errs, fmt.Errorf("advertised address: %w", err))
		}
	}

	if len(c.Seeds) > MaxSeeds {
		errs = append(errs, fmt.Errorf("%d seeds, at most %d are allowed", len(c.Seeds), MaxSeeds))
	}

	for _, seed := range c.Seeds {
		if host, port, err := splitHostPort(seed); err != nil {
			errs = append(errs, fmt.Errorf("seed: %w", err))
		} else if host == "" || port == 0 {
			errs = append(errs, fmt.Errorf("seed: address %q needs a host and a nonzero port", seed))
		}
	}

	return errors.Join(errs...)
}

// splitHostPort reads "host:port" with a port from 0 to 65535.
func splitHostPort(s string) (host string, port uint16, err error) {
	host, service, err := net.SplitHostPort(s)
	if err != nil {
		return "", 0, fmt.Errorf("address %q is not of the form host:port: %w", s, err)
	}

	n, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("address %q: port %q is not a number from 0 to 65535", s, service)
	}

	return host, uint16(n), nil
}

// splitAdvertise reads "host:port" or "host"; port 0 stands for the bound one.
func splitAdvertise(s string) (host string, port uint16, err error) {
	if ip, err := netip.ParseAddr(strings.Trim(s, "[]")); err == nil {
		return ip.String(), 0, nil
	}

	if _, _, err := net.SplitHostPort(s); err != nil {
		s = net.JoinHostPort(s, "0")
	}

	host, port, err = splitHostPort(s)
	if err == nil && host == "" {
		err = fmt.Errorf("address %q needs a host", s)
	}

	return host, port, err
}
