package demo

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/gauge"
)

// From is the release that a demonstration begins with.
const From = "1.0.0"

// Defaults of [Config].
const (
	DefaultTo                = "1.0.1"
	DefaultProcesses         = 20_000
	DefaultNodes             = 3
	DefaultRequestsPerSecond = 1000
	DefaultPowerLosses       = 5
)

// Limits of [Config].
const (
	MaxProcesses         = 1_000_000
	MaxRequestsPerSecond = 100_000
	// MaxRate limits the requests per second and process. A process remembers a limited number of request IDs, so
	// at a higher rate a late retry could run twice.
	MaxRate = 10
)

// Releases returns the releases that a demonstration can go to.
func Releases() []string { return []string{DefaultTo, "2.0.0"} }

// A Config says what to demonstrate. The zero value of an optional field selects
// the default named in its comment.
type Config struct {
	// To is the release to roll out, one of [Releases]. Default [DefaultTo].
	To string
	// Processes is the number of campaigns, the processes of the donation example. Default [DefaultProcesses].
	Processes int
	// Nodes is the number of nodes of each release, 1, 3 or 5. Default
	// [DefaultNodes].
	Nodes int
	// RequestsPerSecond is the rate of the steady traffic, half of which is writes. Default
	// [DefaultRequestsPerSecond], or [MaxRate] for each process if that is less.
	RequestsPerSecond int
	// Requests is the minimum number of requests. The rollout and its undo repeat until it is reached. By default
	// they run once.
	Requests uint64
	// Kill kills two nodes of the new release in each rollout that is later undone: one while shards move, and one
	// during the bake period. It requires at least 3 nodes.
	Kill bool
	// PowerLosses, if positive, kills all nodes that many times, in rollouts, bakes and undos too.
	PowerLosses int
	// AfterRollout defers the power losses until the old nodes have stopped. With one node of each release, they hit a sole node.
	AfterRollout bool
	// SharedStore says that NodeCommand keeps state in a database. After the last power
	// loss, a new cluster with empty data directories then has to resume from it.
	SharedStore bool
	// BadRelease tries to roll out a faulty build of release 1.0.1. The gate "answers", which compares how both
	// releases handle the same messages, must stop it. BadRelease needs NodeCommand, and lowers the default of
	// Processes to 2,000.
	BadRelease bool

	// Programs is a directory with the programs of the example, named after their
	// folders as "go build -o DIR ./examples/donation/..." does. Default:
	// NodeCommand is used or, without it, the programs are built.
	Programs string
	// NodeCommand is the start of a command line that passes its remaining
	// arguments to [RunNode]. With it, the demo needs neither sources nor Go.
	NodeCommand []string
	// KeepLogs is a directory for the nodes' logs, created if necessary. Default: logs are removed at the end.
	KeepLogs string

	// Environ is the environment of the programs, as os.Environ returns it. SEGUE_* variables are removed, because
	// they would configure every node.
	Environ []string

	// Note receives a message for each completed step. Show receives the progress several times a second. They are
	// never called concurrently, or after Run has returned. Both are optional.
	Note func(line string)
	Show func(Progress)
}

// Progress is the current status of a demonstration.
type Progress struct {
	Step    string         // description of the current step
	Rollout *admin.Rollout // nil while there is none
	Sent    uint64         // requests sent
	Failed  uint64         // requests failed
	Opened  int            // unused; always 0
}

// Validate returns every problem of c at once.
func (c Config) Validate() error {
	c = c.withDefaults()

	var errs []error

	if c.BadRelease && (c.To != badRelease || c.Kill || c.PowerLosses > 0 || c.Requests > 0 || c.Programs != "") {
		errs = append(errs, errors.New("--bad-release cannot be combined with --to, --kill, --power-loss, --requests or --programs"))
	}

	if !c.BadRelease && !slices.Contains(Releases(), c.To) {
		errs = append(errs, fmt.Errorf("the example has no release %q: want %s", c.To, strings.Join(Releases(), " or ")))
	}

	if c.Processes < 1 || c.Processes > MaxProcesses {
		errs = append(errs, fmt.Errorf("%d processes: want 1 to %d", c.Processes, MaxProcesses))
	}

	if !slices.Contains([]int{1, 3, 5}, c.Nodes) {
		errs = append(errs, fmt.Errorf("%d nodes of each release: want 1, 3 or 5", c.Nodes))
	}

	if c.Kill && c.Nodes < minKill {
		errs = append(errs, fmt.Errorf("--kill stops two new nodes: want at least %d of each release", minKill))
	}

	if c.PowerLosses < 0 || (c.PowerLosses > 0 && (c.Kill || c.Requests > 0)) {
		errs = append(errs, fmt.Errorf("%d power losses: want a positive number, without single kills or a number of requests",
			c.PowerLosses))
	}

	switch most := min(MaxRequestsPerSecond, MaxRate*max(c.Processes, 1)); {
	case c.RequestsPerSecond < 1 || c.RequestsPerSecond > MaxRequestsPerSecond:
		errs = append(errs, fmt.Errorf("%d requests per second: want 1 to %d", c.RequestsPerSecond, MaxRequestsPerSecond))
	case c.RequestsPerSecond > most:
		errs = append(errs, fmt.Errorf("%d requests per second are too many for %d processes: want at most %d, or more processes",
			c.RequestsPerSecond, c.Processes, most))
	}

	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	if c.To == "" {
		c.To = DefaultTo
	}

	if c.BadRelease && c.To == DefaultTo {
		c.To, c.Processes = badRelease, cmp.Or(c.Processes, badProcesses)
	}

	if c.Processes == 0 {
		c.Processes = DefaultProcesses
	}

	if c.Nodes == 0 {
		c.Nodes = DefaultNodes
	}

	if c.RequestsPerSecond == 0 {
		c.RequestsPerSecond = min(DefaultRequestsPerSecond, MaxRate*max(c.Processes, 1))
	}

	if c.Note == nil {
		c.Note = func(string) {}
	}

	if c.Show == nil {
		c.Show = func(Progress) {}
	}

	return c
}

// environ returns the environment of the programs, with tmp as their temporary directory.
func (c Config) environ(tmp string) []string {
	own := slices.DeleteFunc(slices.Clone(c.Environ), func(kv string) bool { return strings.HasPrefix(kv, "SEGUE_") })

	return append(own, "TMPDIR="+tmp, "GOTMPDIR="+tmp) // later entries override earlier ones
}

// share returns environment variables that limit each node to its share of the CPUs. More threads would only add
// scheduling overhead.
func (c Config) share() []string {
	return []string{"GOMAXPROCS=" + strconv.Itoa(max(runtime.NumCPU()/(2*c.Nodes), 1)), gauge.CalmMonitor}
}
