package cli

import (
	"strings"

	"github.com/spf13/pflag"

	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/input"
)

// sizeVar declares a number of bytes, which may have a unit.
func sizeVar(f *pflag.FlagSet, p *int, name string, value int, usage string) {
	f.IntVar(p, name, value, usage)
	setSyntax(f.Lookup(name), normalSize)
}

// percentsVar declares a list of percentages, separated by commas or spaces.
func percentsVar(f *pflag.FlagSet, p *[]int, name, usage string) {
	f.IntSliceVar(p, name, nil, usage)
	setSyntax(f.Lookup(name), func(text string) (string, error) {
		return normalList(strings.Join(strings.Fields(strings.ReplaceAll(text, " %", "%")), ","), normalPercent)
	})
}

// keywordVar declares a flag that takes fixed words, in upper or lower case.
func keywordVar(f *pflag.FlagSet, p *string, name, value, usage string) {
	f.StringVar(p, name, value, usage)
	setSyntax(f.Lookup(name), normalKeywords)
}

// keywordsVar is like [keywordVar] for a flag that may be repeated.
func keywordsVar(f *pflag.FlagSet, p *[]string, name, usage string) {
	f.StringSliceVar(p, name, nil, usage)
	setSyntax(f.Lookup(name), normalKeywords)
}

// addressVar declares the address of a process, as the CLI prints it.
func addressVar(f *pflag.FlagSet, p *string, name, usage string) {
	f.StringVar(p, name, "", usage)
	setSyntax(f.Lookup(name), func(text string) (string, error) { return render.ParseAddress(text), nil })
}

// pathVar declares a file or directory, which may begin with "~".
func (a *app) pathVar(f *pflag.FlagSet, p *string, name, value, usage string) {
	f.StringVar(p, name, value, usage)
	setSyntax(f.Lookup(name), func(text string) (string, error) { return a.expandHome(text), nil })
}

func normalPercent(text string) (string, error) {
	return normalInteger(strings.TrimSuffix(strings.TrimSpace(text), "%"))
}

func normalKeywords(text string) (string, error) {
	return strings.ToLower(strings.Join(input.List(text), ",")), nil
}
