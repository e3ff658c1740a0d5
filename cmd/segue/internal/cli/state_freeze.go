package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/cmd/segue/internal/evolve"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/lock"
)

func newStateFreeze(a *app) *cobra.Command {
	var (
		tests   string
		write   bool
		answers evolve.Answers
	)

	cmd := &cobra.Command{
		Use:   "freeze [PACKAGE...]",
		Short: "Record new schema versions in state.lock",
		Long: "Record new schema versions in state.lock, and write their fixtures, state.md and state_guard.go.\n" +
			"Versions frozen by an earlier release never change. If a node would refuse the kinds, no file changes.\n" +
			"It warns if the release both adds something and removes a handler.\n\n" +
			"This runs the tests that match --run in the given packages (default: the current directory). One of\n" +
			"them must call schematest.Lock.\n\n" +
			"With --write, it first edits the source: it raises the versions of changed types, and adds steps for\n" +
			"added, dropped, renamed and widened fields. It asks whether a field was renamed; without a terminal,\n" +
			"answer with --rename or --drop. It marks the new fields of a message with node.MustUnderstand, unless a\n" +
			"timer uses the message. If a step cannot be written, no file changes.",
		Example: "  segue state freeze\n  segue state freeze ./internal/shop\n  segue state freeze --write --rename page.Visits=Views",
		RunE: func(cmd *cobra.Command, packages []string) error {
			for _, p := range packages {
				if strings.HasPrefix(p, "-") {
					return usagef("%q is not a package", p)
				}
			}

			if len(packages) == 0 {
				packages = []string{"."}
			}

			if !write && len(answers.Renames)+len(answers.Drops) > 0 {
				return usagef("--rename and --drop require --write")
			}

			ctx, cancel := a.within(cmd.Context(), 0)
			defer cancel()

			if write {
				if err := a.writeSteps(ctx, tests, packages, &answers); err != nil {
					return err
				}
			} else if err := evolve.Check(ctx, evolve.Options{Packages: packages, Tests: tests}); err != nil {
				return fmt.Errorf("no file was changed: %w", err)
			}

			return a.freeze(ctx, tests, packages)
		},
	}
	cmd.Flags().StringVar(&tests, "run", "State", "test name pattern, as for go test")
	cmd.Flags().BoolVar(&write, "write", false, "raise versions and add the missing steps in the source")
	cmd.Flags().StringArrayVar(&answers.Renames, "rename", nil, "with --write, a renamed field as `TYPE.FIELD=NEW`; repeatable")
	cmd.Flags().StringArrayVar(&answers.Drops, "drop", nil, "with --write, a dropped field as `TYPE.FIELD`; repeatable")

	return cmd
}

// A frozenVersion is a schema version that is recorded in a lock file.
type frozenVersion struct {
	File    string         `json:"file"`
	Kind    string         `json:"kind"`
	Version schema.Version `json:"version"`
	Since   string         `json:"since"`
	print   schema.Fingerprint
}

// replaces reports whether v is the same version as old, but has a different shape.
func (v frozenVersion) replaces(old frozenVersion) bool {
	return v.File == old.File && v.Kind == old.Kind && v.Version == old.Version && v.print != old.print
}

func (a *app) freeze(ctx context.Context, tests string, packages []string) error {
	dirs, err := goCommand(ctx, nil, append([]string{"list", "-tags", lock.FreezeTag, "-f", "{{.Dir}}"}, packages...)...)
	if err != nil {
		//stylecheck:prose output of the go command for a program that embeds a lock file that does not exist yet
		if strings.Contains(err.Error(), "pattern "+lock.Name+": no matching files found") {
			return &exitError{code: exitUnexpected, err: err, next: "create an empty " + lock.Name + " there, and freeze again"}
		}

		return err
	}

	before, _, err := frozenIn(dirs)
	if err != nil {
		return err
	}

	out, failed := goCommand(ctx, a.Err,
		append([]string{"test", "-vet=off", "-count=1", "-tags", lock.FreezeTag, "-run", tests}, packages...)...)

	after, warnings, err := frozenIn(dirs)
	if err != nil {
		return errors.Join(failed, err)
	}

	fresh := slices.DeleteFunc(slices.Clone(after), func(v frozenVersion) bool { return slices.Contains(before, v) })

	for _, v := range fresh {
		if slices.ContainsFunc(before, v.replaces) {
			a.Notef("version %d of kind %q has changed within release %s. If that release has shipped, restore %s and raise "+
				"both the release and the version: its nodes cannot hand state to this build", v.Version, v.Kind, v.Since, lock.Name)
		}
	}

	for _, w := range warnings {
		a.Notef("warning: %s", w)
	}

	switch {
	case failed != nil && len(fresh) > 0:
		return &exitError{
			code: exitUnexpected, err: fmt.Errorf("%s is up to date, but a test fails: %w", lock.Name, failed),
			next: "fix the failures above",
		}
	case failed != nil:
		return failed
	}

	if len(after) == 0 || !regexp.MustCompile(`(?m)^ok .*[0-9.]+s$`).MatchString(out) {
		return &exitError{
			code: exitNotFound,
			err:  fmt.Errorf("no test whose name matches %q calls schematest.Lock in %s", tests, strings.Join(packages, " ")),
		}
	}

	return a.Print(fresh, func() string {
		if len(fresh) == 0 {
			return "no new versions\n"
		}

		t := &render.Table{
			Columns: []render.Column{{Name: "KIND"}, {Name: "VERSION", Right: true}, {Name: "SINCE"}, {Name: "FILE", Wide: true}},
		}
		for _, v := range fresh {
			t.Add(v.Kind, render.Number(uint64(v.Version)), v.Since, v.File)
		}

		return t.Text(a.Printer)
	})
}

// frozenIn returns all versions in the lock files of dirs, which has one directory per line, and the files' warnings.
func frozenIn(dirs string) (all []frozenVersion, warnings []string, err error) {
	all = []frozenVersion{}

	for dir := range strings.Lines(dirs) {
		path := filepath.Join(strings.TrimSpace(dir), lock.Name)
		if info, err := os.Stat(path); err != nil || info.Size() == 0 {
			continue // nothing is frozen here yet
		}

		f, err := readLock(path)
		if err != nil {
			return nil, nil, err
		}

		if w := f.Warning(); w != "" {
			warnings = append(warnings, w)
		}

		for _, k := range f.Kinds {
			for _, v := range k.Versions {
				all = append(all, frozenVersion{path, k.Name, v.Version, v.Since, v.Shape.Fingerprint()})
			}
		}
	}

	return all, warnings, nil
}

// goCommand runs the go command and returns its output, which it also copies to show. If show is nil, stderr
// appears only in the error.
func goCommand(ctx context.Context, show io.Writer, args ...string) (string, error) {
	var out, errs strings.Builder

	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env = append(os.Environ(), "UPDATE_GOLDEN=1")
	cmd.Stdout, cmd.Stderr = &out, &errs

	if show != nil {
		all := io.MultiWriter(&out, show)
		cmd.Stdout, cmd.Stderr = all, all // a single writer keeps the two streams in order
	}

	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("go %s: %w%s", args[0], cmp.Or(ctx.Err(), err), strings.TrimRight("\n"+errs.String(), "\n"))
	}

	return out.String(), nil
}
