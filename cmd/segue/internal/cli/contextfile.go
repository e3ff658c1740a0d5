package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/segue-cluster/segue/internal/text/input"
	"github.com/segue-cluster/segue/internal/text/input/yamlfile"
)

// Keys of the contexts file. Each inner list has the accepted spellings of one key, starting with the documented
// spelling.
var (
	fileKeys     = [][]string{{"context", "current-context", "default-context", "current"}, {"contexts"}}
	endpointKeys = [][]string{{"addr", "address", "url", "server"}, {"token-file"}, {"ca-file"}}
)

// An endpoint says how a cluster is reached.
type endpoint struct {
	addr, tokenFile, caFile string
}

// A contextFile reads the user's config.yaml, which lists contexts. A context is a named [endpoint].
type contextFile struct {
	path    string
	ignored []string // descriptions of unknown keys
}

// endpoint reads the named context, or the current one if name is empty. It returns the zero endpoint if no
// context is selected.
func (a *app) endpoint(name string) (endpoint, error) {
	dir := filepath.Join(cmp.Or(a.Getenv("XDG_CONFIG_HOME"), filepath.Join(a.Getenv("HOME"), ".config")), "segue")
	f := contextFile{path: filepath.Join(dir, "config.yaml")}

	content, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		if other, otherErr := os.ReadFile(filepath.Join(dir, "config.yml")); !errors.Is(otherErr, fs.ErrNotExist) {
			f.path = filepath.Join(dir, "config.yml")
			content = other
			err = otherErr
		} else if name == "" {
			return endpoint{}, nil
		}
	}

	if err != nil {
		return endpoint{}, usagef("contexts: %v", err)
	}

	e, err := f.read(content, name)

	switch {
	case err == nil && e.addr == "" && len(f.ignored) > 0:
		// Do not fall back to the default address, because an unknown key may have been meant to select a cluster.
		return endpoint{}, usagef("contexts in %s: %s", f.path, strings.Join(f.ignored, "; "))
	case err == nil && e.addr == "":
		a.Notef("warning: %s has no current context; using %s", f.path, defaultAddr)
	}

	for _, text := range f.ignored {
		a.Notef("warning: %s: %s", f.path, text)
	}

	if err != nil {
		return endpoint{}, usagef("contexts in %s: %v", f.path, err)
	}

	for _, path := range [...]*string{&e.tokenFile, &e.caFile} {
		if strings.Contains(*path, "$") {
			a.Notef("warning: %s: variables such as $HOME are not expanded; a path may begin with ~/", f.path)
		}

		*path = a.expandHome(*path)
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(dir, *path)
		}
	}

	return e, nil
}

// read returns the selected context, or the zero endpoint if none is selected.
func (f *contextFile) read(content []byte, name string) (e endpoint, err error) {
	entries, err := yamlfile.Parse(content)
	if err != nil {
		return e, err
	}

	top, err := f.resolve(entries, fileKeys)
	if err != nil {
		return e, err
	}

	current, err := scalar(top["context"])
	if err != nil {
		return e, err
	}

	all, err := yamlfile.Entries(top["contexts"])
	name = cmp.Or(name, current)
	if err != nil || name == "" {
		return e, err
	}

	byName := map[string]*yaml.Node{}
	for _, c := range all {
		byName[c.Key] = c.Value
	}

	e, err = f.endpoint(byName[name])
	if err == nil && e.addr == "" {
		err = fmt.Errorf("no context %q with an addr; the file defines %q", name, slices.Sorted(maps.Keys(byName)))
	}

	return e, err
}

func (f *contextFile) endpoint(n *yaml.Node) (e endpoint, err error) {
	entries, err := yamlfile.Entries(n)
	if err != nil {
		return e, err
	}

	values, err := f.resolve(entries, endpointKeys)
	if err != nil {
		return e, err
	}

	var errs [3]error

	e.addr, errs[0] = scalar(values["addr"])
	e.tokenFile, errs[1] = scalar(values["token-file"])
	e.caFile, errs[2] = scalar(values["ca-file"])

	return e, errors.Join(errs[:]...)
}

// resolve returns a mapping's values by documented key. A misspelled or repeated key is an error;
// other unknown keys are recorded in f.ignored.
func (f *contextFile) resolve(entries []yamlfile.Entry, keys [][]string) (map[string]*yaml.Node, error) {
	documented := map[string]string{}

	var names []string

	for _, spellings := range keys {
		names = append(names, spellings[0])
		for _, s := range spellings {
			documented[s] = spellings[0]
		}
	}

	known, values := slices.Concat(keys...), map[string]*yaml.Node{}

	for _, e := range entries {
		match, found := input.Match(e.Key, known)
		near, misspelled := input.Nearest(e.Key, known)

		switch key := documented[match]; {
		case found && values[key] != nil:
			return nil, fmt.Errorf("line %d: %q sets %s a second time", e.Line, e.Key, key)
		case found:
			values[key] = e.Value
		case misspelled:
			return nil, fmt.Errorf("line %d: unknown key %q; did you mean %q?", e.Line, e.Key, documented[near])
		default:
			f.ignored = append(f.ignored, fmt.Sprintf("line %d: unknown key %q; valid here: %s", e.Line, e.Key, strings.Join(names, ", ")))
		}
	}

	return values, nil
}

func scalar(n *yaml.Node) (string, error) {
	text, err := yamlfile.Scalar(n)
	if err != nil {
		return "", fmt.Errorf("line %d: %w", n.Line, err)
	}

	return strings.TrimSpace(text), nil
}
