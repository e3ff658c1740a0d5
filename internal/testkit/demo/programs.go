package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

const buildTimeout = 10 * time.Minute

// ErrNoPrograms is returned by [Run] if the example's binaries are missing and cannot be built.
var ErrNoPrograms = errors.New("the example's binaries are missing")

// program returns the path of the program of a release.
func program(dir, release string) string { return filepath.Join(dir, "v"+release) }

// checkPrograms looks for the programs of releases in a directory.
func checkPrograms(dir string, releases ...string) error {
	for _, r := range releases {
		info, err := os.Stat(program(dir, r))

		switch {
		case err != nil:
			return fmt.Errorf("%w: %w; build them with go build -o %s ./examples/donation/v%s", ErrNoPrograms, err, dir, r)
		case !info.Mode().IsRegular() || info.Mode().Perm()&0o111 == 0:
			return fmt.Errorf("%w: %s is not executable", ErrNoPrograms, program(dir, r))
		}
	}

	return nil
}

// build compiles the programs of the given releases into dir.
func build(ctx context.Context, environ []string, dir string, releases ...string) error {
	if _, err := exec.LookPath("go"); err != nil {
		return fmt.Errorf("%w, and Go is not installed: install it, or pass their directory with --programs",
			ErrNoPrograms)
	}

	ctx, cancel := context.WithTimeout(ctx, buildTimeout)
	defer cancel()

	list := fleet.Command{Args: []string{"go", "list", "-m", fleet.Module}, Env: environ, CleanEnv: true}
	if _, err := fleet.Output(ctx, list); err != nil {
		return fmt.Errorf("%w, and their sources were not found: run this in a clone of the repository, or pass their directory "+
			"with --programs (%w)", ErrNoPrograms, err)
	}

	compile := fleet.Build(".", dir)
	compile.Env, compile.CleanEnv = environ, true

	for _, r := range releases {
		compile.Args = append(compile.Args, fleet.Module+"/examples/donation/v"+r)
	}

	if _, err := fleet.Output(ctx, compile); err != nil {
		return fmt.Errorf("build the example: %w", err)
	}

	return nil
}
