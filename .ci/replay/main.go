// Replay makes a seed fix a simulation's timing as well as its plan.
//
//	replay overlay DIR
//
// writes DIR/overlay.json for "go test -overlay". With it, cryptotest.SetGlobalRandom also seeds the scheduler, select,
// timers, map order and math/rand of the test's synctest bubble. The installed Go is only read. If the overlay does not
// fit it, replay says so and writes an empty one.
//
//	replay compare PROGRAM TEST SEED SEEDS
//
// runs seeds of a compiled simulation in one batch and then each alone, and requires equal logs.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil { //nolint:forbidigo // this is main
		fmt.Fprintln(os.Stderr, "replay:", err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

func run(ctx context.Context, args []string) error {
	switch {
	case len(args) == 2 && args[0] == "overlay":
		env, err := exec.CommandContext(ctx, "go", "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE").Output()
		if err != nil {
			return fmt.Errorf("go env: %w", err)
		}

		var tools toolchain
		if err := json.Unmarshal(env, &tools); err != nil {
			return fmt.Errorf("go env: %w", err)
		}

		return tools.overlay(args[1], os.Stderr)
	case len(args) == 5 && args[0] == "compare":
		first, firstErr := strconv.ParseUint(args[3], 10, 64)

		count, countErr := strconv.ParseUint(args[4], 10, 64)
		if firstErr != nil || countErr != nil || first == 0 || count == 0 {
			return fmt.Errorf("SEED and SEEDS must be positive integers, not %q and %q", args[3], args[4])
		}

		return simulation{program: args[1], test: args[2]}.compare(ctx, first, count)
	default:
		return errors.New("usage: replay overlay DIR | replay compare PROGRAM TEST SEED SEEDS")
	}
}

// A toolchain is the installed Go, as "go env" describes it.
type toolchain struct {
	GOROOT     string `json:"goroot"`
	GOVERSION  string `json:"goversion"`
	GOMODCACHE string `json:"gomodcache"`
}

func (t toolchain) overlay(dir string, warnings io.Writer) error {
	src := filepath.Join(t.GOROOT, "src")

	files, err := patch(t.GOVERSION, os.DirFS(src))
	if strings.HasPrefix(src, t.GOMODCACHE+string(filepath.Separator)) {
		err = errors.New("an overlay cannot replace files of a toolchain in the module cache")
	}

	if err != nil {
		files = nil

		fmt.Fprintf(warnings, "replay: %v; using the ordinary runtime, so seeds do not repeat exactly\n", err)
	}

	return writeOverlay(dir, src, files)
}
