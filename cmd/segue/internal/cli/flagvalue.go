package cli

import (
	"errors"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/segue-cluster/segue/internal/text/input"
)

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
// lenient syntax that package input parses for durations, numbers, booleans and lists. Flags that were declared
// with a syntax of their own, such as by [sizeVar], keep it.
func normalizeFlags(cmd *cobra.Command) {
	for _, set := range [...]*pflag.FlagSet{cmd.PersistentFlags(), cmd.Flags()} {
		set.VisitAll(func(f *pflag.Flag) {
			if _, done := f.Value.(*typedValue); done {
				return
			}

			if n := normalizerOf(f.Value.Type()); n != nil {
				setSyntax(f, n)
			}
		})
	}

	for _, sub := range cmd.Commands() {
		normalizeFlags(sub)
	}

	if !cmd.HasParent() {
		cmd.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
			return pflag.NormalizedName(strings.ToLower(strings.ReplaceAll(name, "_", "-")))
		})
	}
}

// setSyntax makes a flag normalize its text before it parses it.
func setSyntax(f *pflag.Flag, n normalizer) {
	f.Value = &typedValue{Value: f.Value, normalize: n}
	if f.DefValue == "0s" || f.DefValue == "[]" {
		// pflag omits these zero defaults from the help only for its own value types, which the wrapper hides.
		f.DefValue = ""
	}
}

// normalizerOf returns the normalizer for one of pflag's types, or nil for free text.
func normalizerOf(flagType string) normalizer {
	switch flagType {
	case "duration":
		return normalDuration
	case "bool":
		return normalBool
	case "int", "int32", "int64", "uint", "uint32", "uint64":
		return normalInteger
	case "stringSlice":
		return func(text string) (string, error) { return strings.Join(input.List(text), ","), nil }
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
