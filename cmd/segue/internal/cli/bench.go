package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func newBench(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Benchmark deploys, calls, handoffs, durability, mirrors and idle cost",
		Long: "Benchmark Segue on this machine. Each run also measures the machine: msgpack and timer delay.\n\n" +
			"A failed call or an unmoved process exits with 1. An interrupted run prints its partial results.",
		Example: "  segue bench calls\n  segue bench handoff --processes 200000 --runs 5 --json out.json\n" +
			"  segue bench handoff --peers redis,erlang\n" +
			"  segue bench handoff --only transformed --peers erlang --profile profiles",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return usagef("missing benchmark: want %s", names(cmd)) },
	}

	calls := a.newBenchVerb(bench.Calls, "Measure local and remote calls")
	handoff := a.newBenchVerb(bench.Handoff, "Measure moves between nodes, and their effect on a client")
	idle := a.newBenchVerb(bench.Idle, "Measure the memory of idle processes")

	cmd.AddCommand(newBenchDurable(a), newBenchMirror(a), newBenchDeploy(a))
	cmd.AddCommand(calls.callers().redis().cmd, handoff.states().remote().peers().parts(a).cmd, idle.states().rest().cmd, newBenchNode(a))

	return cmd
}

// names lists the visible subcommands of cmd.
func names(cmd *cobra.Command) string {
	var list []string

	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			list = append(list, c.Name())
		}
	}

	return strings.Join(list, ", ")
}

// A benchVerb is the subcommand of one benchmark. Its chainable methods add flags.
type benchVerb struct {
	cmd *cobra.Command
	cfg bench.Config

	json string // file, "" for none
}

func (a *app) newBenchVerb(verb bench.Verb, short string) *benchVerb {
	v := &benchVerb{cfg: bench.Default(verb)}
	v.cmd = &cobra.Command{
		Use:   string(verb),
		Short: short,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := v.cfg.Validate(); err != nil {
				return usagef("%v", err)
			}

			if err := checkFile("json", v.json); err != nil {
				return err
			}

			return a.bench(cmd.Context(), v)
		},
	}

	f := v.cmd.Flags()
	f.IntVar(&v.cfg.Runs, "runs", v.cfg.Runs, "number of runs; medians are reported")
	f.DurationVar(&v.cfg.Duration, "duration", v.cfg.Duration, "duration of each timed measurement")
	a.pathVar(f, &v.json, "json", "", "write all results to this file")

	return v
}

func (v *benchVerb) states() *benchVerb {
	f := v.cmd.Flags()
	f.IntVar(&v.cfg.Processes, "processes", v.cfg.Processes, "number of processes")
	sizeVar(f, &v.cfg.Size, "size", v.cfg.Size, "encoded state size per process, in bytes")

	return v
}

func (v *benchVerb) remote() *benchVerb {
	v.cmd.Flags().IntVar(&v.cfg.Remote, "remote-callers", v.cfg.Remote, "concurrent remote callers")

	return v
}

func (v *benchVerb) callers() *benchVerb {
	v.cmd.Flags().IntVar(&v.cfg.Local, "local-callers", v.cfg.Local, "concurrent local callers")

	return v.remote()
}

func (v *benchVerb) rest() *benchVerb {
	v.cmd.Flags().DurationVar(&v.cfg.Rest, "rest", 0, "measure again after this idle time; cached replies have expired after 3m")

	return v
}

func (v *benchVerb) peers() *benchVerb {
	f := v.cmd.Flags()
	f.IntVar(&v.cfg.Shards, "shards", v.cfg.Shards, "number of shards")

	var names []string
	for _, p := range bench.Peers() {
		names = append(names, string(p))
	}

	f.Var((*peerList)(&v.cfg.Peers), "peers", "systems to compare with: "+strings.Join(names, ", "))

	return v
}

func (v *benchVerb) parts(a *app) *benchVerb {
	var names []string
	for _, p := range bench.Parts() {
		names = append(names, string(p))
	}

	f := v.cmd.Flags()
	f.Var((*partList)(&v.cfg.Only), "only", "parts to measure: "+strings.Join(names, ", ")+" (default: those up to unchanged)")
	a.pathVar(f, &v.cfg.Profile, "profile", "", "write CPU profiles of the source and the target to this directory")

	return v
}

type (
	peerList = nameList[bench.Peer]
	partList = nameList[bench.Part]
)

// nameList is the value of a flag with comma-separated names.
type nameList[T ~string] []T

// String implements pflag.Value.
func (l *nameList[T]) String() string {
	var names []string
	for _, p := range *l {
		names = append(names, string(p))
	}

	return strings.Join(names, ",")
}

// Type implements pflag.Value.
func (*nameList[T]) Type() string { return "names" }

// Set implements pflag.Value.
func (l *nameList[T]) Set(s string) error {
	*l = nil
	for name := range strings.SplitSeq(s, ",") {
		name = strings.TrimSpace(name)
		if name != "" {
			*l = append(*l, T(name))
		}
	}

	return nil
}

// bench runs a benchmark, prints its report and writes the requested file.
func (a *app) bench(ctx context.Context, v *benchVerb) error {
	inner, cancel := a.within(ctx, 0)
	defer cancel()

	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the segue executable: %w", err)
	}

	clean, err := ownTemp()
	if err != nil {
		return err
	}
	defer clean()

	cfg := v.cfg
	cfg.Program, cfg.Note = program, func(line string) { a.Notef("%s", line) }

	report, err := bench.Run(inner, cfg)

	switch {
	case ctx.Err() != nil:
		err = &exitError{code: exitInterrupted, err: errors.New("interrupted; all nodes were stopped and their files removed")}
	case inner.Err() != nil:
		err = &exitError{code: exitTimeout, err: errors.New("timed out; all nodes were stopped and their files removed")}
	case err != nil:
		err = &exitError{code: exitUnexpected, err: err}
	}

	// Partial results are reported even after an error, because they take long to measure.
	if len(report.Figures) == 0 {
		return err
	}

	return errors.Join(err, writeJSON(v.json, &report), a.Print(&report, func() string { return a.benchText(&report) }))
}

// ownTemp points TMPDIR at a new directory, which clean removes. Nodes that run inside this program leave lock
// files in TMPDIR, by which nodes on one machine detect each other's exit.
func ownTemp() (clean func(), err error) {
	dir, err := os.MkdirTemp("", "segue-bench-")
	if err == nil {
		err = os.Setenv("TMPDIR", dir)
	}

	if err != nil {
		return nil, fmt.Errorf("create a directory: %w", err)
	}

	return func() { _ = os.RemoveAll(dir) }, nil // best effort
}

// benchText formats the report as tables.
func (a *app) benchText(r *bench.Report) string {
	t := &render.Table{Columns: []render.Column{
		{Name: "FIGURE"},
		{Name: "MEDIAN", Right: true},
		{Name: "LEAST", Right: true},
		{Name: "MOST", Right: true},
		{Name: "UNIT"},
		{Name: "SAMPLE", Right: true},
		{Name: "OF"},
	}}

	for i := range r.Figures {
		f := &r.Figures[i]
		t.Add(f.Name, figure(f.Median), figure(f.Least()), figure(f.Most()), f.Unit, phrase.Count(f.Sample), f.Of)
	}

	text := t.Text(a.Printer) + "\n" + measuredOn(r) + "; sample counts are per run\n"

	if len(r.Moves) > 0 {
		text += "\n" + movesTable(r.Moves).Text(a.Printer)
	}

	return text
}

// measuredOn describes the versions, CPU count and number of runs behind the figures.
func measuredOn(r *bench.Report) string {
	return fmt.Sprintf("segue %s on %s with %s: medians of %s", r.Segue, r.Go, phrase.Plural(uint64(max(r.CPUs, 0)), "CPU", "CPUs"),
		phrase.Plural(uint64(max(r.Runs, 0)), "run", "runs"))
}

// withUnit formats a number with its unit.
func withUnit(v float64, unit string) string {
	if len(unit) == 1 { // as in 1.3x and 5%
		return figure(v) + unit
	}

	return figure(v) + " " + unit
}

// figure formats a number with three digits, or more if it is large.
func figure(v float64) string {
	switch abs := max(v, -v); {
	case abs >= 10_000 && v > 0:
		return phrase.Count(uint64(v + 0.5))
	case abs >= 100:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case abs >= 10:
		return strconv.FormatFloat(v, 'f', 1, 64)
	}

	return strconv.FormatFloat(v, 'f', 2, 64)
}

// newBenchNode returns the hidden subcommand that a benchmark runs as a child process.
func newBenchNode(a *app) *cobra.Command {
	return &cobra.Command{
		Use:                "node",
		Hidden:             true,
		DisableFlagParsing: true, // the node parses its flags
		RunE:               func(cmd *cobra.Command, args []string) error { return bench.RunNode(cmd.Context(), args, a.Out) },
	}
}
