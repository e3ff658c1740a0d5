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
	Calls   Verb = "calls"
	Handoff Verb = "handoff"
	Idle    Verb = "idle"
	Durable Verb = "durable"
	Mirror  Verb = "mirror"
	Deploy  Verb = "deploy"
)

// Defaults of [Config].
const (
	DefaultRuns      = 3
	DefaultDuration  = 2 * time.Second
	DefaultProcesses = 20_000
	DefaultSize      = 1024
	DefaultLocal     = 16
	DefaultRemote    = 64
)

// Limits of [Config].
const (
	MaxRuns      = 100
	MinDuration  = 50 * time.Millisecond
	MaxDuration  = 10 * time.Minute
	MaxProcesses = 1_000_000
	MinSize      = 512
	MaxSize      = 1 << 20
	MaxBytes     = 8 << 30 // total size of all states
	MaxCallers   = 1024
)

// A Config selects a benchmark and its size. Start from [Default].
type Config struct {
	Verb Verb
	// Runs is the number of times that the whole benchmark is run.
	Runs int
	// Duration is the length of each measurement that runs for a fixed time. Each measurement of the machine's speed
	// takes an eighth of Duration.
	Duration time.Duration
	// Processes is the number of moved or idle processes. Size is the size of each state as msgpack, in bytes.
	Processes, Size int
	// Local and Remote are the numbers of concurrent local and remote callers.
	Local, Remote int
	// Shards is the number of shards in which processes are moved.
	Shards int
	// Peers are the systems to compare with in the same run. Their programs must be installed.
	Peers []Peer
	// Only selects the groups of measurements that [Handoff] runs. Default: the result of [defaultParts].
	Only []Part
	// Profile is a directory for CPU profiles of the source and the target of each timed
	// move, "" for none.
	Profile string
	// Rest is how long processes stay idle before their memory is measured a second time. Cached replies expire
	// after two minutes and are freed soon after. If Rest is 0, memory is measured once.
	Rest time.Duration

	// Program is the path of the executable for child processes. It must call [RunNode] when its arguments begin
	// with "bench node". Every benchmark but [Idle] needs it.
	Program string
	// Note receives progress messages. Optional.
	Note func(line string)
}

// Default returns the configuration of a verb.
func Default(v Verb) Config {
	c := Config{
		Verb: v, Runs: DefaultRuns, Duration: DefaultDuration, Processes: DefaultProcesses, Size: DefaultSize,
		Local: DefaultLocal, Remote: DefaultRemote, Shards: cluster.DefaultShards,
	}

	if v == Durable || v == Mirror {
		c.Peers = []Peer{Redis}
	}

	return c
}

// Validate returns every problem of c at once.
func (c Config) Validate() error {
	var errs []error

	for _, n := range [...]struct {
		name             string
		value, low, high int
	}{
		{"runs", c.Runs, 1, MaxRuns},
		{"processes", c.Processes, 1, MaxProcesses},
		{"size", c.Size, MinSize, MaxSize},
		{"local callers", c.Local, 1, MaxCallers},
		{"remote callers", c.Remote, 1, MaxCallers},
		{"shards", c.Shards, 1, ownership.MaxShards},
	} {
		if n.value < n.low || n.value > n.high {
			errs = append(errs, fmt.Errorf("%d %s: want %d to %d", n.value, n.name, n.low, n.high))
		}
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

	switch c.Verb {
	case Calls, Handoff, Idle, Deploy:
	case Durable, Mirror:
		if slices.Contains(c.Peers, Erlang) {
			errs = append(errs, fmt.Errorf("%s writes can be compared only with redis", c.Verb))
		}
	default:
		errs = append(errs, fmt.Errorf("unknown benchmark %q", c.Verb))
	}

	return errors.Join(errs...)
}
