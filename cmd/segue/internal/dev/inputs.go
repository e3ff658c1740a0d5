package dev

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// workFiles returns the paths at which the go command looks for a go.work.
func workFiles() (paths []string) {
	if named := os.Getenv("GOWORK"); filepath.IsAbs(named) {
		return []string{named}
	}

	dir, _ := os.Getwd() // if this fails, so does the build

	for last := ""; dir != last; last, dir = dir, filepath.Dir(dir) {
		paths = append(paths, filepath.Join(dir, "go.work"))
	}

	return paths
}

// An embedding is a pattern of a go:embed directive in a package's directory.
type embedding struct{ dir, pattern string }

// files returns what the pattern matches now, which may be more than at the last build.
func (e embedding) files() (paths []string) {
	pattern, all := strings.CutPrefix(e.pattern, "all:")
	tree := os.DirFS(e.dir)
	roots, _ := fs.Glob(tree, pattern) // the build reports a bad pattern

	for _, root := range roots {
		_ = fs.WalkDir(tree, root, func(name string, entry fs.DirEntry, err error) error { // the build reports an unreadable directory
			if err != nil {
				return err
			}

			hidden := !all && name != root && strings.ContainsAny(entry.Name()[:1], "._")

			switch {
			case name == workspaceName, hidden && entry.IsDir():
				return fs.SkipDir
			case !hidden && !entry.IsDir():
				paths = append(paths, filepath.Join(e.dir, name))
			}

			return nil
		})
	}

	return paths
}
