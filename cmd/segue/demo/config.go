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
	"github.com/segue-cluster/segue/cmd/segue/gauge"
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
	// MaxRate is the number of requests in a second for each process. A process
	// remembers so many request ids: with more, a late retry could run again.
	MaxRate = 10
)

// Releases returns the releases that a demonstration can go to.
func Releases() []string { return []string{DefaultTo, "2.0.0"} }

// A Config says what to demonstrate. The zero value of an optional field selects
// the default named in its comment.
type Config struct {
	// To is the release to roll out, one of [Releases]. Default [DefaultTo].
	To string
	// Processes is the number of campaigns. Default [DefaultProcesses].
	Processes int
	// Nodes is the number of nodes of each release, 1, 3 or 5. Default
	// [DefaultNodes].
	Nodes int
	// RequestsPerSecond come in all the time, half of them writes. Default
	// [DefaultRequestsPerSecond], or [MaxRate] for each process if that is less.
	RequestsPerSecond int
	// Requests is how many of them are sent at least: the rollout and its undo are
	// made again until then. Default: once.
	Requests uint64
	// Kill kills two nodes of the new release on the way: one while shards move,
	// one in the bake that follows, each time the rollout is made. It takes 3 nodes
	// at least.
	Kill bool
	// PowerLosses, if positive, runs the nodes with synchronous durability and kills all of
	// them that many times, in rollouts, bakes and undos too.
	PowerLosses int
	// SharedStore says that NodeCommand keeps state in a database. After the last power
	// loss, a new cluster with empty data directories then has to resume from it.
	SharedStore bool
	// BadRelease tries to roll out a faulty build of release 1.0.1 under the gate "answers", which
	// must stop it. It needs NodeCommand, and has 2,000 campaigns by default.
	BadRelease bool

	// Programs is a directory with the programs of the example, named after their
	// folders as "go build -o DIR ./examples/donation/..." does. Default:
	// NodeCommand is used or, without it, the programs are built.
	Programs string
	// NodeCommand is the start of a command line that passes its remaining
	// arguments to [RunNode]. With it, the demo needs neither sources nor Go.
	NodeCommand []string
	// KeepLogs is a directory for what the nodes log. It is made if it is
	// missing. Default: logs are removed at the end.
	KeepLogs string

	// Environ is the environment of the programs, as os.Environ returns it.
	// SEGUE_* variables are left out: they would be settings of all nodes.
	Environ []string

	// Note is called with a line for people about each thing that was done, Show
	// with where things stand, several times a second. They are not called at the
	// same time, and not after Run has returned. Nil: nobody looks.
	Note func(line string)
	Show func(Progress)
}

// Progress is where a demonstration stands.
type Progress struct {
	Step    string         // what is being done
	Rollout *admin.Rollout // nil while there is none
	Sent    uint64         // requests
	Failed  uint64         // of them
	Opened  int            // campaigns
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

	if c.PowerLosses < 0 || c.PowerLosses > 0 && (c.Kill || c.Requests > 0) {
		errs = append(errs, fmt.Errorf("%d power losses: want a positive number, without single kills or a number of requests", c.PowerLosses))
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

// environ returns the environment of the programs, whose temporary files go to a
// directory.
func (c Config) environ(tmp string) []string {
	own := slices.DeleteFunc(slices.Clone(c.Environ), func(kv string) bool { return strings.HasPrefix(kv, "SEGUE_") })

	return append(own, "TMPDIR="+tmp, "GOTMPDIR="+tmp) // the last one of a name counts
}

// share returns the variables by which each node gets its part of the processors.
// More threads would only wake each other up.
func (c Config) share() []string {
	return []string{"GOMAXPROCS=" + strconv.Itoa(max(runtime.NumCPU()/(2*c.Nodes), 1)), gauge.CalmMonitor}
}
