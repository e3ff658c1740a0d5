package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/segue-cluster/segue/cmd/segue/internal/evolve"
	"github.com/segue-cluster/segue/internal/text/input"
)

// writeSteps adds the missing schema versions and steps to the service's Go source, for "segue state freeze
// --write".
func (a *app) writeSteps(ctx context.Context, tests string, packages []string, answers *evolve.Answers) error {
	for _, r := range answers.Renames {
		if field, name, _ := strings.Cut(r, "="); field == "" || name == "" {
			return usagef("--rename %q is not FIELD=NEW, such as page.Visits=Views", r)
		}
	}

	if a.ErrTTY && term.IsTerminal(int(os.Stdin.Fd())) {
		answers.Ask = a.confirmer(ctx, os.Stdin)
	}

	err := evolve.Write(ctx, evolve.Options{Packages: packages, Tests: tests, Answers: answers, Notef: a.Notef})
	if err == nil {
		return nil
	}

	err = fmt.Errorf("no file was changed: %w", err)
	if errors.As(err, new(*evolve.UnansweredError)) {
		return &exitError{code: exitUsage, err: err}
	}

	return err
}

// confirmer returns a function that repeats a question until the answer is yes or no.
func (a *app) confirmer(ctx context.Context, in io.Reader) func(question string) (bool, error) {
	lines := bufio.NewScanner(in)

	return func(question string) (bool, error) {
		for {
			a.Notef("%s [y/n]", question)

			scanned := make(chan bool, 1)
			go func() { scanned <- lines.Scan() }() // in a goroutine, because canceling ctx cannot interrupt the read

			select {
			case <-ctx.Done():
				return false, context.Cause(ctx)
			case ok := <-scanned:
				if !ok {
					return false, errors.New("the question was not answered")
				}
			}

			if yes, err := input.Bool(lines.Text()); err == nil {
				return yes, nil
			}
		}
	}
}
