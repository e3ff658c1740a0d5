package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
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
		Short: "Benchmark deploys, calls, handoffs, durability, mirrors, membership and idle cost",
		Long: "Benchmark Segue on this machine. Each run also measures the machine: loopback TCP and TLS, msgpack,\n" +
			"fsync and timer delay.\n\n" +
			"Open-loop latencies count from the time a call was scheduled. A failed call or an unmoved process\n" +
			"exits with 1. An interrupted run prints its partial results.",
		Example: "  segue bench calls\n  segue bench handoff --processes 200000 --runs 5 --json out.json\n" +
			"  segue bench handoff --peers redis,erlang --markdown table.md\n" +
			"  segue bench handoff --only transformed --peers erlang --profile profiles\n  segue bench membership",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return usagef("missing benchmark: want %s", names(cmd)) },
	}

	calls := a.newBenchVerb(bench.Calls, "Measure local and remote calls")
	handoff := a.newBenchVerb(bench.Handoff, "Measure handoffs, idle and under load, against a plain transfer")
	membership := a.newBenchVerb(bench.Membership, "Measure cluster formation, joins and leader failover")
	idle := a.newBenchVerb(bench.Idle, "Measure the memory of idle processes and the CPU use of an idle cluster")

	cmd.AddCommand(newBenchDurable(a), newBenchCapacity(a), newBenchMirror(a), newBenchDeploy(a))
	cmd.AddCommand(calls.callers().load().redis().cmd, handoff.states().remote().load().peers().parts(a).cmd, membership.nodes().cmd,
		idle.states().nodes().rest().cmd, newBenchPart(a, "node", bench.RunNode), newBenchPart(a, "floor", bench.RunFloor))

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

	json, markdown, plot string // files, "" for none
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

			if err := errors.Join(checkFile("json", v.json), checkFile("markdown", v.markdown), checkFile("plot", v.plot)); err != nil {
				return err
			}

			if _, _, err := cutAtMarkers(v.markdown, tableName(verb)); err != nil {
				return usagef("--markdown: %v", err)
			}

			return a.bench(cmd.Context(), v)
		},
	}

	f := v.cmd.Flags()
	f.IntVar(&v.cfg.Runs, "runs", v.cfg.Runs, "number of runs; medians are reported")
	f.DurationVar(&v.cfg.Duration, "duration", v.cfg.Duration, "duration of each timed measurement")
	a.pathVar(f, &v.json, "json", "", "write all results to this file")
	a.pathVar(f, &v.markdown, "markdown", "", "write the result table to this Markdown file, replacing the previous one")

	return v
}

func (v *benchVerb) states() *benchVerb {
	f := v.cmd.Flags()
	f.IntVar(&v.cfg.Processes, "processes", v.cfg.Processes, "number of processes")
	sizeVar(f, &v.cfg.Size, "size", v.cfg.Size, "encoded state size per process, in bytes")

	return v
}

func (v *benchVerb) load() *benchVerb {
	percentVar(v.cmd.Flags(), &v.cfg.Load, "load", v.cfg.Load, "open-loop rate, as a percentage of the measured closed-loop throughput")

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
	f.IntVar(&v.cfg.Large, "large", v.cfg.Large, "number of 25 MiB processes; one process of their total size is also moved")
	f.IntVar(&v.cfg.Shards, "shards", v.cfg.Shards, "number of shards")
	f.IntVar(&v.cfg.Kills, "kills", v.cfg.Kills, "number of times to kill the handoff target")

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
	f.Var((*partList)(&v.cfg.Only), "only", "parts to measure: "+strings.Join(names, ", ")+" (default: those up to upgrade)")
	f.StringVar(&v.cfg.Postgres, "postgres", "",
		"connection string for the parts postgres and outage, which create and drop schemas; PGPASSWORD is read")
	a.pathVar(f, &v.plot, "plot", "", "write a chart of the moves to this SVG file")
	f.IntVar(&v.cfg.Scale, "scale", v.cfg.Scale, "number of processes that the part scale compares with a tenth of them")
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

func (v *benchVerb) nodes() *benchVerb {
	v.cmd.Flags().IntVar(&v.cfg.Nodes, "nodes", v.cfg.Nodes, "number of nodes")

	return v
}

// bench runs a benchmark, prints its report and writes the requested files.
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

	if err != nil {
		v.markdown, v.plot = "", "" // keep partial results out of the table and the chart of an earlier, complete run
	}

	return errors.Join(err, a.benchReport(v, &report))
}

// benchReport prints the figures and writes the files.
func (a *app) benchReport(v *benchVerb, r *bench.Report) error {
	page := a.goalsTable(r).Markdown() + "\n" + measuredOn(r) + ".\n"
	if len(r.Moves) > 0 {
		page = movesTable(r.Moves).Markdown() + "\n" + page
	}

	return errors.Join(
		writeJSON(v.json, r),
		writeBetween(v.markdown, tableName(r.Verb), page),
		writePlot(v.plot, r.Moves),
		a.Print(r, func() string { return a.benchText(r) }),
	)
}

// tableName returns the name in the HTML comments that mark where a benchmark's table begins and ends in a
// Markdown file; see [cutAtMarkers].
func tableName(verb bench.Verb) string { return "segue bench " + string(verb) }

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

	if len(r.Goals) > 0 {
		text += "\n" + a.goalsTable(r).Text(a.Printer)
	}

	return text
}

// measuredOn describes the versions, CPU count and number of runs behind the figures.
func measuredOn(r *bench.Report) string {
	return fmt.Sprintf("segue %s on %s with %s: medians of %s", r.Segue, r.Go, phrase.Plural(uint64(max(r.CPUs, 0)), "CPU", "CPUs"),
		phrase.Plural(uint64(max(r.Runs, 0)), "run", "runs"))
}

// goalsTable shows each result beside its goal and the results of the compared systems.
func (a *app) goalsTable(r *bench.Report) *render.Table {
	t := &render.Table{Columns: []render.Column{
		{Name: "WHAT"},
		{Name: "SEGUE", Right: true},
		{Name: "LEAST", Right: true},
		{Name: "MOST", Right: true},
		{Name: "GOAL", Right: true},
		{Name: "", Paint: render.PaintWord},
	}}

	var peers []bench.Peer

	for _, p := range bench.Peers() {
		if slices.ContainsFunc(r.Goals, func(g bench.Goal) bool { _, ok := g.Peers[p]; return ok }) {
			peers = append(peers, p)
			t.Columns = append(t.Columns, render.Column{Name: strings.ToUpper(string(p)), Right: true})
		}
	}

	t.Columns = append(t.Columns, render.Column{Name: "STALLS", Right: true})

	for i := range r.Goals {
		g := &r.Goals[i]
		cells := []string{g.What, "", "", "", "", ""}

		if g.Runs > 0 {
			copy(cells[1:], []string{withUnit(g.Median, g.Unit), figure(g.Least), figure(g.Most)})
		}

		switch {
		case g.AtMost > 0:
			cells[4] = "<= " + withUnit(g.AtMost, g.Unit)
		case g.AtLeast > 0:
			cells[4] = ">= " + withUnit(g.AtLeast, g.Unit)
		}

		if cells[4] != "" && g.Runs > 0 {
			cells[5] = map[bool]string{true: "reached", false: "missed"}[g.Met]
		}

		for _, p := range peers {
			cell := ""
			if v, ok := g.Peers[p]; ok {
				cell = withUnit(v, g.Unit)
			}

			cells = append(cells, cell)
		}

		stall := ""
		if g.StallMS > 0 {
			stall = withUnit(g.StallMS, "ms")
		}

		t.Add(append(cells, stall)...)
	}

	return t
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

// newBenchPart returns a hidden subcommand that a benchmark runs as a child process.
func newBenchPart(a *app, name string, run func(ctx context.Context, args []string, out io.Writer) error) *cobra.Command {
	return &cobra.Command{
		Use:                name,
		Hidden:             true,
		DisableFlagParsing: true, // run parses the node's flags
		RunE: func(cmd *cobra.Command, args []string) error {
			return run(cmd.Context(), args, a.Out)
		},
	}
}
