package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strconv"
	"time"
)

// measure calls f and returns its duration and the CPU time of the nodes. With
// [Config.Profile], it writes the CPU profiles of the first source and target under the given name.
func (b *bench) measure(ctx context.Context, name string, sources, targets []*process, f func() error) (cost spent, err error) {
	var profiled []*process

	for role, list := range map[string][]*process{"source": sources, "target": targets} {
		if b.Profile == "" || len(list) == 0 {
			continue
		}

		file := filepath.Join(b.Profile, fmt.Sprintf("%s.%s.%d.pprof", name, role, b.report.Runs))
		if _, err := list[0].resourceUsage(ctx, startProfile+strconv.Quote(file)); err != nil {
			return cost, err
		}

		profiled = append(profiled, list[0])
	}

	all := slices.Concat(sources, targets)

	before, err := cpuOf(ctx, all, "")
	if err != nil {
		return cost, err
	}

	began := time.Now()

	if err := f(); err != nil {
		return cost, err
	}

	cost.wall = time.Since(began)

	after, err := cpuOf(ctx, all, "")
	if err != nil {
		return cost, err
	}

	cost.cpu = after - before
	_, err = cpuOf(ctx, profiled, stopProfile)

	return cost, err
}

// cpuOf sends line, a command such as stopProfile or "" for none, to the standard input of each node. It returns
// the sum of the CPU times that the nodes report in reply.
func cpuOf(ctx context.Context, list []*process, line string) (sum time.Duration, err error) {
	for _, p := range list {
		t, err := p.resourceUsage(ctx, line)
		if err != nil {
			return 0, err
		}

		sum += t.CPU
	}

	return sum, nil
}

// addServed adds the time from the start of a move until every process has answered a call.
func (b *bench) addServed(name string, d time.Duration) {
	b.report.add(name+".with_first_calls", seconds, d.Seconds(), uint64(b.Processes),
		fmt.Sprintf("processes moved and then read once each by %d remote callers", b.Remote))
}

// addRatio reports the quotient of the results named dividend and divisor, if the current run has measured both.
func (b *bench) addRatio(name, dividend, divisor, of string) {
	x := b.report.Figure(dividend)
	y := b.report.Figure(divisor)
	run := b.report.Runs - 1

	if x != nil && y != nil && run < min(len(x.Runs), len(y.Runs)) && y.Runs[run] > 0 {
		b.report.add(name, ratio, x.Runs[run]/y.Runs[run], x.Sample, of)
	}
}

// A profiler writes the CPU profile of a node.
type profiler struct{ file *os.File }

func (p *profiler) start(quoted string) error {
	path, err := strconv.Unquote(quoted)
	if err != nil {
		return fmt.Errorf("profile name %s: %w", quoted, err)
	}

	p.file, err = os.Create(path)
	if err != nil {
		return fmt.Errorf("create a profile: %w", err)
	}

	if err := pprof.StartCPUProfile(p.file); err != nil {
		return errors.Join(fmt.Errorf("start a profile: %w", err), p.file.Close())
	}

	return nil
}

func (p *profiler) stop() error {
	pprof.StopCPUProfile()

	if err := p.file.Close(); err != nil {
		return fmt.Errorf("write a profile: %w", err)
	}

	return nil
}
