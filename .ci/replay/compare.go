package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

// incidental matches the names of temporary directories, and the addresses and numbers in stack traces.
var incidental = regexp.MustCompile(`/Test\w+|0x[0-9a-f]+\??|goroutine \d+|bubble \d+`)

// A simulation is a test with one subtest for each seed, and the flags -seed, -seeds and -tell.
type simulation struct{ program, test string }

func (s simulation) compare(ctx context.Context, first, count uint64) error {
	batch, err := s.run(ctx, first, count)
	if err != nil {
		return err
	}

	var differences []error

	for seed := first; seed < first+count; seed++ {
		alone, err := s.run(ctx, seed, 1)
		if err != nil {
			return err
		}

		name := fmt.Sprint(s.test, "/", seed)
		if err := difference(batch[name], alone[name]); err != nil {
			differences = append(differences, fmt.Errorf("%s: %w", name, err))
		}
	}

	fmt.Fprintf(os.Stdout, "%s: %d of %d seeds log identically alone and in a batch\n", s.test, count-uint64(len(differences)), count)

	return errors.Join(differences...)
}

// run returns the logs by subtest. A failing seed is no error here, because it must repeat too.
func (s simulation) run(ctx context.Context, first, count uint64) (map[string][]string, error) {
	//nolint:gosec // the developer names the program
	out, err := exec.CommandContext(ctx, s.program, "-test.v", "-test.timeout=1h", "-test.run=^"+s.test+"$", "-tell",
		fmt.Sprint("-seed=", first), fmt.Sprint("-seeds=", count)).CombinedOutput()

	if exit, ok := errors.AsType[*exec.ExitError](err); err != nil && (!ok || exit.ExitCode() != 1) {
		return nil, fmt.Errorf("%s from seed %d: %w\n%s", s.program, first, err, out[max(0, len(out)-1<<16):])
	}

	return logsByTest(string(out)), nil
}

// logsByTest splits the output of a verbose test run. Only a test's own lines are indented.
func logsByTest(output string) map[string][]string {
	logs := map[string][]string{}
	test := ""

	for line := range strings.Lines(output) {
		switch {
		case strings.HasPrefix(line, "=== "):
			fields := strings.Fields(line)
			test = fields[len(fields)-1]
		case strings.HasPrefix(line, " "):
			logs[test] = append(logs[test], line)
		default:
			test = ""
		}
	}

	return logs
}

// difference describes the first line in which two logs differ.
func difference(batch, alone []string) error {
	for i := range min(len(batch), len(alone)) {
		if batch[i] != alone[i] && incidental.ReplaceAllString(batch[i], "") != incidental.ReplaceAllString(alone[i], "") {
			return fmt.Errorf("line %d differs\nbatch: %s\nalone: %s", i+1, strings.TrimSpace(batch[i]), strings.TrimSpace(alone[i]))
		}
	}

	if len(batch) != len(alone) || len(batch) == 0 {
		return fmt.Errorf("logged %d lines in the batch and %d alone", len(batch), len(alone))
	}

	return nil
}
