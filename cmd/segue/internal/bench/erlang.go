package bench

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/ports"
)

//go:embed erlang/*.erl
var erlangSources embed.FS

// erlangMove is one line of the Erlang program's output. Times are in microseconds.
type erlangMove struct {
	Name   string   `json:"name"`
	Wall   int64    `json:"wall"`
	Served int64    `json:"served"`
	CPU    int64    `json:"cpu"`
	Client [3]int64 `json:"client"`
	Pause  [3]int64 `json:"pause"`
	Calls  uint64   `json:"calls"`
}

func (e *erlangMove) moved() moved {
	us := func(n int64) time.Duration { return time.Duration(n) * time.Microsecond }
	m := moved{wall: us(e.Wall), cpu: us(e.CPU), served: us(e.Served), calls: e.Calls}

	for i := range m.client {
		m.client[i], m.pause[i] = us(e.Client[i]), us(e.Pause[i])
	}

	return m
}

// erlang measures Erlang/OTP. It moves processes between two nodes in batches.
func (b *bench) erlang(ctx context.Context) error {
	var parts []string

	for _, p := range [...]Part{PartTransformed, PartUnchanged} {
		// A "-pause" part needs no run of its own, because one Erlang move measures both the duration and the
		// pauses.
		if b.selected(p, p+"-pause") {
			parts = append(parts, string(p))
		}
	}

	if len(parts) == 0 {
		return nil
	}

	b.note("  Erlang/OTP: %s", strings.Join(parts, ", "))

	dir := filepath.Join(b.dir, "erlang")
	if err := compileErlang(ctx, dir); err != nil {
		return err
	}

	lines, err := b.runErlang(ctx, dir, parts)
	if err != nil {
		return err
	}

	if len(lines) == 0 {
		return errors.New("the program printed no results")
	}

	moves := map[string][]moved{} // one move for each batch size
	for i := range lines {
		moves[lines[i].Name] = append(moves[lines[i].Name], lines[i].moved())
	}

	for _, name := range slices.Sorted(maps.Keys(moves)) {
		b.addBest("erlang."+name, moves[name])
	}

	return nil
}

// compileErlang compiles the Erlang program.
func compileErlang(ctx context.Context, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create a directory: %w", err)
	}

	for _, name := range [...]string{"cart.erl", "item.erl", "mover.erl"} {
		source, err := erlangSources.ReadFile("erlang/" + name)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), source, 0o600)
		}

		if err != nil {
			return fmt.Errorf("write the program: %w", err)
		}
	}

	if _, err := fleet.Output(ctx, fleet.Command{Args: []string{"erlc", "cart.erl", "item.erl", "mover.erl"}, Dir: dir}); err != nil {
		return fmt.Errorf("compile the program: %w", err)
	}

	return nil
}

// runErlang runs the source, target and client nodes with a private port mapper, and returns the results that the
// source prints.
func (b *bench) runErlang(ctx context.Context, dir string, parts []string) ([]erlangMove, error) {
	addrs, err := ports.Free(1)
	if err != nil {
		return nil, err
	}

	_, port, err := cutPort(addrs[0])
	if err != nil {
		return nil, err
	}

	command := func(args ...string) fleet.Command {
		return fleet.Command{Args: args, Dir: dir, Env: []string{"ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT=" + port, "HOME=" + dir}}
	}
	node := func(name string, args ...string) fleet.Command {
		return command(append([]string{
			"erl", "-noinput", "-name", name, "-setcookie", "segue-bench", "-start_epmd", "false",
			"-kernel", "inet_dist_use_interface", "{127,0,0,1}",
			"+P", strconv.Itoa(4 * MaxProcesses), "+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none", // disable busy waiting
		}, args...)...)
	}

	const first, second, client = "a@127.0.0.1", "b@127.0.0.1", "c@127.0.0.1"

	var out string

	err = fleet.Supervise(ctx, b.dir, func(ctx context.Context, g *fleet.Group) error {
		if _, err := g.Start("epmd", command("epmd")); err != nil {
			return err
		}

		for _, name := range [...]string{second, client} {
			if _, err := g.Start(name, node(name)); err != nil {
				return err
			}
		}

		args := []string{"-run", "mover", "main", second, client, strings.Join(parts, ",")}
		for _, n := range append([]int{b.Processes, cartLines(b.Size), b.Remote}, batches()...) {
			args = append(args, strconv.Itoa(n))
		}

		out, err = fleet.Output(ctx, node(first, args...))

		return err
	})
	if err != nil {
		return nil, err
	}

	var lines []erlangMove

	for dec := json.NewDecoder(strings.NewReader(out)); dec.More(); {
		var m erlangMove
		if err := dec.Decode(&m); err != nil {
			return nil, fmt.Errorf("read the program's output: %w", err)
		}

		lines = append(lines, m)
	}

	return lines, nil
}
