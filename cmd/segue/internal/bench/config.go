package bench

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A Verb selects a benchmark.
type Verb string

// The verbs.
const (
	Calls      Verb = "calls"
	Handoff    Verb = "handoff"
	Membership Verb = "membership"
	Idle       Verb = "idle"
	Durable    Verb = "durable"
	Capacity   Verb = "capacity"
	Mirror     Verb = "mirror"
	Deploy     Verb = "deploy"
)

// Defaults of [Config].
const (
	DefaultRuns      = 3
	DefaultDuration  = 2 * time.Second
	DefaultProcesses = 20_000
	DefaultSize      = 1024
	DefaultLoad      = 40
	DefaultLocal     = 16
	DefaultRemote    = 64
	DefaultNodes     = 3
	DefaultLarge     = 20 // processes of 25 MiB, half a gigabyte in total
	DefaultKills     = 5
	DefaultScale     = 1_000_000
)

// Limits of [Config].
const (
	MaxRuns      = 100
	MinDuration  = 50 * time.Millisecond
	MaxDuration  = 10 * time.Minute
	MaxProcesses = 1_000_000 // ten times as many for [Capacity]
	MinMemory    = 64        // MiB
	MinSize      = 512
	MaxSize      = 1 << 20
	MaxBytes     = 8 << 30 // total size of all states
	MaxLoad      = 90
	MaxCallers   = 1024
	MaxLarge     = 1000
	MaxKills     = 100
)

// A Config selects a benchmark and its size. Start from [Default].
type Config struct {
	Verb Verb
	// Runs is the number of times that the whole benchmark is run.
	Runs int
	// Duration is the length of each measurement that runs for a fixed time. Each calibration measurement, such as
	// the machine's network or disk speed, takes an eighth of Duration.
	Duration time.Duration
	// Processes is the number of moved or idle processes. Size is the size of each state as msgpack, in bytes.
	Processes, Size int
	// Load is the fixed rate at which calls are sent to measure latency, in percent of the maximum throughput that
	// was measured earlier in the same run.
	Load int
	// Local and Remote are the numbers of concurrent local and remote callers.
	Local, Remote int
	// Large is the number of 25 MiB processes to move. A single process of their combined size is moved
	// afterwards.
	Large int
	// Shards is the number of shards in which processes are moved.
	Shards int
	// Kills is how often the target of a session is killed.
	Kills int
	// Peers are the systems to compare with in the same run. Their programs must be installed.
	Peers []Peer
	// Only selects the groups of measurements that [Handoff] runs. Default: the result of [defaultParts].
	Only []Part
	// Postgres is the connection string of a database for [PartPostgres] and [PartOutage]. Each
	// measurement creates a schema there and drops it.
	Postgres string
	// Scale is the number of processes that [PartScale] moves. It compares that move with one of a tenth as many.
	Scale int
	// Profile is a directory for CPU profiles of the source and the target of each timed
	// move, "" for none.
	Profile string
	// Rest is how long processes stay idle before their memory is measured a second time. Cached replies expire
	// after two minutes and are freed soon after. If Rest is 0, memory is measured once.
	Rest time.Duration
	// Nodes is the number of nodes that form a cluster, 1, 3 or 5.
	Nodes int
	// Memory is the budget of each node of [Capacity] in MiB, 0 for none.
	Memory int

	// Program is the path of the executable for child processes. It must call [RunNode] when its arguments begin
	// with "bench node". Every benchmark but [Idle] needs it.
	Program string
	// Baseline is the path of a segue executable of another version, whose nodes [Deploy] measures too; "" for none.
	Baseline string
	// Note receives progress messages. Optional.
	Note func(line string)
}

// Default returns the configuration of a verb.
func Default(v Verb) Config {
	c := Config{
		Verb: v, Runs: DefaultRuns, Duration: DefaultDuration, Processes: DefaultProcesses, Size: DefaultSize, Load: DefaultLoad,
		Local: DefaultLocal, Remote: DefaultRemote, Nodes: DefaultNodes, Large: DefaultLarge, Kills: DefaultKills,
		Shards: cluster.DefaultShards, Scale: DefaultScale,
	}

	switch v { //nolint:exhaustive // other benchmarks keep the defaults above
	case Durable, Mirror:
		c.Peers = []Peer{Redis}
	case Capacity:
		c.Runs = 1
	}

	return c
}

func (c Config) maxProcesses() int {
	if c.Verb == Capacity {
		return 10 * MaxProcesses
	}

	return MaxProcesses
}

// Validate returns every problem of c at once.
func (c Config) Validate() error {
	var errs []error

	for _, n := range [...]struct {
		name             string
		value, low, high int
	}{
		{"runs", c.Runs, 1, MaxRuns},
		{"processes", c.Processes, 1, c.maxProcesses()},
		{"size", c.Size, MinSize, MaxSize},
		{"load", c.Load, 1, MaxLoad},
		{"local callers", c.Local, 1, MaxCallers},
		{"remote callers", c.Remote, 1, MaxCallers},
		{"large processes", c.Large, 1, MaxLarge},
		{"kills", c.Kills, 1, MaxKills},
		{"shards", c.Shards, 1, ownership.MaxShards},
	} {
		if n.value < n.low || n.value > n.high {
			errs = append(errs, fmt.Errorf("%d %s: want %d to %d", n.value, n.name, n.low, n.high))
		}
	}

	if c.Memory != 0 && c.Memory < MinMemory {
		errs = append(errs, fmt.Errorf("%d MiB of memory: want at least %d, or 0 for no limit", c.Memory, MinMemory))
	}

	if c.Rest < 0 || c.Rest > MaxDuration {
		errs = append(errs, fmt.Errorf("idle time of %v: want 0 to %v", c.Rest, MaxDuration))
	}

	if c.Duration < MinDuration || c.Duration > MaxDuration {
		errs = append(errs, fmt.Errorf("duration %v: want %v to %v", c.Duration, MinDuration, MaxDuration))
	}

	if int64(c.Processes)*int64(c.Size) > MaxBytes {
		errs = append(errs, fmt.Errorf("%d processes of %d bytes: want at most %d bytes in total", c.Processes, c.Size, int64(MaxBytes)))
	}

	for _, p := range c.Peers {
		errs = append(errs, p.valid())
	}

	errs = append(errs, c.partProblems()...)

	switch c.Nodes {
	case 1, 3, 5:
	default:
		errs = append(errs, fmt.Errorf("%d nodes: want 1, 3 or 5", c.Nodes))
	}

	switch c.Verb {
	case Calls, Handoff, Idle, Capacity, Deploy:
	case Durable, Mirror:
		if slices.Contains(c.Peers, Erlang) {
			errs = append(errs, fmt.Errorf("%s writes can be compared only with redis", c.Verb))
		}
	case Membership:
		if c.Nodes == 1 {
			errs = append(errs, errors.New("1 node: leader failover needs 3 or 5"))
		}
	default:
		errs = append(errs, fmt.Errorf("unknown benchmark %q", c.Verb))
	}

	return errors.Join(errs...)
}
