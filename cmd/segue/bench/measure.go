package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// measure calls f and returns its duration and the CPU time of both nodes. With
// [Config.Profile], it writes their CPU profiles under the given name.
func (b *bench) measure(ctx context.Context, name string, from, to *process, f func() error) (cost spent, err error) {
	if b.Profile != "" {
		for role, p := range map[string]*process{"source": from, "target": to} {
			file := filepath.Join(b.Profile, fmt.Sprintf("%s.%s.%d.pprof", name, role, b.report.Runs))
			if _, err := p.taken(ctx, startProfile+strconv.Quote(file)); err != nil {
				return cost, err
			}
		}
	}

	source, target, err := bothTaken(ctx, from, to, "")
	if err != nil {
		return cost, err
	}

	cpu, began := source.CPU+target.CPU, time.Now()

	if err := f(); err != nil {
		return cost, err
	}

	cost.wall = time.Since(began)
	source, target, err = bothTaken(ctx, from, to, "")
	cost.cpu = source.CPU + target.CPU - cpu

	if err == nil && b.Profile != "" {
		_, _, err = bothTaken(ctx, from, to, stopProfile)
	}

	return cost, err
}

// moveAlone moves everything as fast as possible. The cost has the time until the last shard
// has arrived and the CPU time until the rollout has ended, which is after the returned duration.
func (b *bench) moveAlone(ctx context.Context, s *site, name string) (cost spent, ended time.Duration, err error) {
	if _, _, err := s.taken(ctx); err != nil {
		return cost, 0, err
	}

	whole, err := b.measure(ctx, name, s.source, s.target, func() error {
		began := time.Now()
		_, err := s.move(ctx, admin.StartRequest{NoPacing: true}, func() { cost.wall = time.Since(began) })

		return err
	})
	cost.cpu = whole.cpu

	return cost, whole.wall, err
}

// firstCalls sends a query to every process of a kind, and afterwards compares the replies
// with the expected ones. The caller's site has already swapped source and target.
func firstCalls[R comparable](ctx context.Context, b *bench, s *site, name, kind string, want func(number int64) R) (spent, error) {
	replies := make([]R, b.Processes)

	cost, err := b.measure(ctx, name+".first_calls", s.target, s.source, func() error {
		return each(ctx, b.Remote, b.Processes, func(ctx context.Context, i int) (err error) {
			replies[i], err = node.Call[R](ctx, s.guests.all[0].Node, addressIn(kind, i), inspect{})

			return err
		})
	})
	if err != nil {
		return cost, fmt.Errorf("first calls: %w", err)
	}

	for i, got := range replies {
		if want := want(int64(i)); got != want {
			return cost, fmt.Errorf("%s replied %+v after the move, want %+v", addressIn(kind, i), got, want)
		}
	}

	return cost, nil
}

// addServed adds the time from the start of a move until every process has answered a call.
func (b *bench) addServed(name string, d time.Duration) {
	b.report.add(name+".with_first_calls", seconds, d.Seconds(), uint64(b.Processes),
		fmt.Sprintf("processes moved and then read once each by %d remote callers", b.Remote))
}

// addRatio divides two figures of the current run, if it has both.
func (b *bench) addRatio(name, dividend, divisor, of string) {
	x, y, run := b.report.Figure(dividend), b.report.Figure(divisor), b.report.Runs-1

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

	if p.file, err = os.Create(path); err != nil {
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
