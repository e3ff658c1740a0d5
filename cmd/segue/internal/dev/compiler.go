package dev

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/internal/devmode"
	"github.com/segue-cluster/segue/internal/schema/lock"
)

// A compiler builds one main package.
type compiler struct {
	pattern   string // the package argument, as the user typed it
	path, dir string
	tags      string
	last      sources
}

// A listing is a package in the output of "go list".
type listing struct {
	Dir           string   `json:"Dir"`
	ImportPath    string   `json:"ImportPath"`
	Name          string   `json:"Name"`
	EmbedPatterns []string `json:"EmbedPatterns"`
	Module        *module  `json:"Module"`
	Error         *struct {
		Err string `json:"Err"`
	} `json:"Error"`
}

type module struct {
	Path    string  `json:"Path"`
	Version string  `json:"Version"`
	Dir     string  `json:"Dir"`
	Replace *module `json:"Replace"`
}

// editable reports whether m is outside the module cache.
func (m *module) editable() bool {
	return m != nil && (m.Version == "" || m.Replace.editable())
}

func newCompiler(ctx context.Context, pattern string) (*compiler, error) {
	flags, err := goCommand(ctx, "env", "GOFLAGS")
	if err != nil {
		return nil, err
	}

	// The tag excludes the generated state_guard.go, which deliberately fails to compile when a frozen type
	// changes.
	c := &compiler{pattern: pattern, tags: "-tags=" + lock.FreezeTag}

	for flag := range strings.FieldsSeq(flags) {
		if tags, ok := strings.CutPrefix(strings.TrimLeft(flag, "-"), "tags="); ok {
			c.tags += "," + tags
		}
	}

	switch found, err := c.list(ctx); {
	case err != nil:
		return nil, err
	case len(found) != 1:
		return nil, fmt.Errorf("%s matches %d packages; name the service's main package", pattern, len(found))
	case found[0].Name == "" && found[0].Error != nil:
		return nil, fmt.Errorf("%s; name the service's main package", found[0].Error.Err)
	case found[0].Name != "main":
		return nil, fmt.Errorf("%s is package %s; name the service's main package", pattern, found[0].Name)
	default:
		c.path = found[0].ImportPath
		c.dir = found[0].Dir
		c.last = sources{dirs: []string{found[0].Dir}}
	}

	return c, nil
}

func (c *compiler) list(ctx context.Context, flags ...string) ([]listing, error) {
	out, err := goCommand(ctx, slices.Concat([]string{"list", "-e", "-json=Dir,ImportPath,Name,EmbedPatterns,Module,Error", c.tags},
		flags, []string{c.pattern})...)
	if err != nil {
		return nil, err
	}

	var found []listing

	for decoder := json.NewDecoder(strings.NewReader(out)); decoder.More(); {
		var p listing
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}

		found = append(found, p)
	}

	return found, nil
}

// build compiles the package and renames the binary to out. An OS process that still runs the previous binary is
// not affected.
func (c *compiler) build(ctx context.Context, out string) error {
	if _, err := goCommand(ctx, "build", c.tags, "-buildvcs=false",
		"-ldflags=-w "+devmode.LinkerFlag, "-o", out+".new", c.pattern); err != nil {
		return err
	}

	return os.Rename(out+".new", out)
}

func goCommand(ctx context.Context, args ...string) (string, error) {
	var diagnostics strings.Builder

	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Stderr = &diagnostics

	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w%s", args[0], err, strings.TrimRight("\n"+diagnostics.String(), "\n"))
	}

	return string(out), nil
}

// sources are the inputs of a build that the user can edit.
type sources struct {
	dirs     []string // package directories
	files    []string // go.mod, go.sum and go.work files
	embedded []embedding
}

// sources lists the inputs. If that fails, as with a broken go.mod, it returns the previous list.
func (c *compiler) sources(ctx context.Context) sources {
	packages, err := c.list(ctx, "-deps")
	if err != nil || len(packages) == 0 {
		return c.last
	}

	s, root := sources{dirs: []string{c.dir}, files: workFiles()}, packages[len(packages)-1].Module

	for _, p := range packages {
		// Watch the directory of a package that is imported but does not exist yet, so that creating it starts a
		// build.
		if p.Dir == "" && root != nil && strings.HasPrefix(p.ImportPath, root.Path+"/") {
			s.dirs = append(s.dirs, filepath.Join(root.Dir, strings.TrimPrefix(p.ImportPath, root.Path)))
		}

		if !p.Module.editable() {
			continue
		}

		s.dirs = append(s.dirs, p.Dir)
		s.files = append(s.files, filepath.Join(p.Module.Dir, "go.mod"), filepath.Join(p.Module.Dir, "go.sum"))

		for _, pattern := range p.EmbedPatterns {
			s.embedded = append(s.embedded, embedding{p.Dir, pattern})
		}
	}

	slices.Sort(s.files)
	s.files = slices.Compact(s.files)
	c.last = s

	return s
}

// A stamp changes when a source file is written, created or removed.
type stamp [sha256.Size]byte

func (s sources) stamp() stamp {
	paths := slices.Clone(s.files)
	for _, e := range s.embedded {
		paths = append(paths, e.files()...)
	}

	for _, dir := range s.dirs {
		entries, _ := os.ReadDir(dir) // a missing directory has no files
		for _, e := range entries {
			if name := e.Name(); strings.HasSuffix(name, ".go") &&
				!strings.HasSuffix(name, "_test.go") && name[0] != '.' && name[0] != '_' {
				paths = append(paths, filepath.Join(dir, name))
			}
		}
	}

	hash := sha256.New()

	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			fmt.Fprintln(hash, path, info.Size(), info.ModTime().UnixNano())
		}
	}

	return stamp(hash.Sum(nil))
}
