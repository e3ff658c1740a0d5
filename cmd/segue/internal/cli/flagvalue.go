package cli

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/input"
)

// keywordFlags take fixed words, in upper or lower case.
var keywordFlags = []string{"output", "over-budget", "stage-time", "state", "status", "type"}

// pathFlags take a path although their names do not end in "file" or "dir".
var pathFlags = []string{"json", "keep-logs", "markdown", "programs"}

// A normalizer converts a flag's text from how people type it to what pflag parses.
type normalizer func(text string) (string, error)

// A typedValue applies a normalizer to a flag's value.
type typedValue struct {
	pflag.Value

	normalize normalizer
}

// Set implements [pflag.Value].
func (v *typedValue) Set(text string) error {
	normal, err := v.normalize(text)
	if err != nil {
		return err
	}

	err = v.Value.Set(normal)
	if errors.As(err, new(*strconv.NumError)) {
		return errors.New("the number is out of range")
	}

	return err
}

// normalizeFlags makes the flags of cmd and its subcommands accept underscores in their names, and the more
// lenient syntax that package input parses for durations, sizes, numbers, booleans and lists.
func (a *app) normalizeFlags(cmd *cobra.Command) {
	for _, set := range [...]*pflag.FlagSet{cmd.PersistentFlags(), cmd.Flags()} {
		set.VisitAll(func(f *pflag.Flag) {
			if _, done := f.Value.(*typedValue); done {
				return
			}

			if n := a.normalizerOf(f); n != nil {
				f.Value = &typedValue{Value: f.Value, normalize: n}
				if f.DefValue == "0s" || f.DefValue == "[]" {
					// pflag omits these zero defaults from the help only for its own value types, which the
					// wrapper hides.
					f.DefValue = ""
				}
			}
		})
	}

	for _, sub := range cmd.Commands() {
		a.normalizeFlags(sub)
	}

	if !cmd.HasParent() {
		cmd.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
			return pflag.NormalizedName(strings.ToLower(strings.ReplaceAll(name, "_", "-")))
		})
	}
}

// normalizerOf selects by the flag's type and, for text, by its name. It returns nil for free text.
func (a *app) normalizerOf(f *pflag.Flag) normalizer {
	integer := normalInteger
	if strings.Contains(f.Usage, "percent") {
		integer = func(text string) (string, error) {
			return normalInteger(strings.TrimSuffix(strings.TrimSpace(text), "%"))
		}
	}

	switch kind := f.Value.Type(); {
	case kind == "duration":
		return normalDuration
	case kind == "bool":
		return normalBool
	case kind == "intSlice":
		return func(text string) (string, error) {
			return normalList(strings.Join(strings.Fields(strings.ReplaceAll(text, " %", "%")), ","), integer)
		}
	case strings.HasPrefix(kind, "int"), strings.HasPrefix(kind, "uint"):
		if strings.Contains(f.Usage, "in bytes") {
			return normalSize
		}

		return integer
	case slices.Contains(keywordFlags, f.Name):
		return func(text string) (string, error) { return strings.ToLower(strings.Join(input.List(text), ",")), nil }
	case kind == "stringSlice":
		return func(text string) (string, error) { return strings.Join(input.List(text), ","), nil }
	case strings.HasSuffix(f.Name, "file"), strings.HasSuffix(f.Name, "dir"), slices.Contains(pathFlags, f.Name):
		return func(text string) (string, error) { return a.expandHome(text), nil }
	case f.Name == "sender":
		return func(text string) (string, error) { return render.ParseAddress(text), nil }
	}

	return nil
}

func normalDuration(text string) (string, error) {
	d, err := input.Duration(text)

	return d.String(), err
}

func normalBool(text string) (string, error) {
	b, err := input.Bool(text)

	return strconv.FormatBool(b), err
}

func normalInteger(text string) (string, error) {
	n, err := input.Integer(text)

	return n.String(), err
}

func normalSize(text string) (string, error) {
	n, err := input.Size(text)

	return strconv.FormatInt(n, 10), err
}

func normalList(text string, item normalizer) (string, error) {
	items := input.List(text)
	if len(items) == 0 {
		return "", errors.New("the list is empty")
	}

	for i := range items {
		var err error
		items[i], err = item(items[i])
		if err != nil {
			return "", err
		}
	}

	return strings.Join(items, ","), nil
}

// expandHome expands a leading "~" unless the path exists as typed. Segue 0.1.0 did not expand "~", so a node's
// data may be in a directory that is literally named "~".
func (a *app) expandHome(path string) string {
	if expanded, ok := input.ExpandHome(path, a.Getenv("HOME")); ok && expanded != path {
		if _, err := os.Lstat(path); err != nil {
			return expanded
		}
	}

	return path
}

// variable returns an environment variable without surrounding quotes or white space.
func (a *app) variable(name string) string { return input.Unquote(a.Getenv(name)) }
