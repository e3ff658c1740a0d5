package bench

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue/cmd/segue/child"
	"github.com/segue-cluster/segue/internal/ports"
)

//go:embed erlang/*.erl
var erlangSources embed.FS

// erlangMove is a line of the Erlang program: times in microseconds.
type erlangMove struct {
	Name   string   `json:"name"`
	Batch  int      `json:"batch"`
	Wall   int64    `json:"wall"`
	Served int64    `json:"served"`
	CPU    int64    `json:"cpu"`
	Client [3]int64 `json:"client"`
	Pause  [3]int64 `json:"pause"`
	Calls  uint64   `json:"calls"`
}

func (e *erlangMove) moved() moved {
	us := func(n int64) time.Duration { return time.Duration(n) * time.Microsecond }
	m := moved{spent: spent{wall: us(e.Wall), cpu: us(e.CPU)}, served: us(e.Served), calls: e.Calls}

	for i := range m.client {
		m.client[i], m.pause[i] = us(e.Client[i]), us(e.Pause[i])
	}

	return m
}

// erlang measures two nodes of Erlang/OTP: processes move from one to the other in
// batches, then the code of all processes of one is changed in place.
func (b *bench) erlang(ctx context.Context) error {
	var parts []string

	for _, p := range [...]Part{PartTransformed, PartUnchanged, PartLarge, PartUpgrade} {
		if b.selected(p, p+"-pause") { // one move of a peer gives both figures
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

	small := map[string][]moved{} // one move for each batch size

	for i := range lines {
		m := lines[i].moved()

		switch lines[i].Name {
		case "peace", "transformed":
			small[lines[i].Name] = append(small[lines[i].Name], m)
		case "large":
			b.addToLarge("erlang.large", m.spent)
			b.addSeen("erlang.large", &m, b.called()+b.Large)
		default: // how code was changed
			b.addSeen("erlang.upgrade."+lines[i].Name, &m, b.Processes)
		}
	}

	if list := small["transformed"]; list != nil {
		b.addBest("erlang.transformed", list)
	}

	if list := small["peace"]; list != nil {
		b.addToFloor("erlang.peace", b.addBest("erlang.peace", list))
	}

	return nil
}

// compileErlang compiles the program, and its processes in two releases.
func compileErlang(ctx context.Context, dir string) error {
	next := filepath.Join(dir, "new")
	if err := os.MkdirAll(next, 0o700); err != nil {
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

	for _, args := range [...][]string{{"cart.erl", "item.erl", "mover.erl"}, {"-DNEW", "-o", "new", "item.erl"}} {
		cmd := exec.CommandContext(ctx, "erlc", args...)
		cmd.Dir = dir

		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("compile the program: %w\n%s", err, out)
		}
	}

	return nil
}

// runErlang runs both nodes, and a port mapper of their own, until the first one
// has measured everything.
func (b *bench) runErlang(ctx context.Context, dir string, parts []string) ([]erlangMove, error) {
	addrs, err := ports.Free(1)
	if err != nil {
		return nil, err
	}

	_, port, err := cutPort(addrs[0])
	if err != nil {
		return nil, err
	}

	environ := append(os.Environ(), "ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT="+port, "HOME="+dir)

	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(name, args...) //nolint:noctx // it ends with its crew
		cmd.Dir, cmd.Env = dir, environ

		return cmd
	}
	node := func(name string, args ...string) *exec.Cmd {
		return command("erl", append([]string{
			"-noinput", "-name", name, "-setcookie", "segue-bench", "-start_epmd", "false", "-kernel", "inet_dist_use_interface", "{127,0,0,1}",
			"+P", strconv.Itoa(4 * MaxProcesses), "+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none", // no CPU for waiting
		}, args...)...)
	}

	const first, second = "a@127.0.0.1", "b@127.0.0.1"

	var out bytes.Buffer

	err = withCrew(ctx, func(ctx context.Context, c *crew) error {
		if err := c.start(command("epmd")); err != nil {
			return err
		}

		if err := c.start(node(second)); err != nil {
			return err
		}

		args := []string{"-run", "mover", "main", second, strings.Join(parts, ",")}
		for _, n := range append([]int{b.Processes, b.Size, cartLines(b.Size), b.Remote, b.Large, largeSize}, batches()...) {
			args = append(args, strconv.Itoa(n))
		}

		measuring := node(first, args...)
		measuring.Stdout, measuring.Stderr = &out, &out

		release := func() bool { return true }
		defer func() { release() }()

		err := child.Run(measuring, func(err error) {
			if err == nil {
				release = context.AfterFunc(ctx, func() { _ = child.Kill(measuring.Process.Pid) }) // it has ended
			}
		})
		if err != nil {
			return fmt.Errorf("the program failed: %w\n%s", err, out.Bytes()[:min(out.Len(), 2048)])
		}

		return nil
	})
	if err != nil {
		return nil, err
	}

	var lines []erlangMove

	for dec := json.NewDecoder(&out); dec.More(); {
		var m erlangMove
		if err := dec.Decode(&m); err != nil {
			return nil, fmt.Errorf("read the program's output: %w", err)
		}

		lines = append(lines, m)
	}

	return lines, nil
}
