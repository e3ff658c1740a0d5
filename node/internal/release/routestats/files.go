package routestats

import (
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/segue-cluster/segue/node/internal/core/paired"
)

// maxFiles bounds [Files]. A full list stands for any file.
const maxFiles = 4096

// Files holds the sorted hashes of the versioned files that a release's clients have asked for, such as /assets/app.7d793037.js,
// and of their stems. It is part of the wire format, and is never modified.
type Files []uint32

// Union returns the files of both lists.
func (f Files) Union(o Files) Files {
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(f, o))))

	return all[:min(len(all), maxFiles)]
}

// mayHave is true for an empty list too, which may not have arrived yet.
func (f Files) mayHave(file string) bool { return len(f) == 0 || f.covers(file) }

func (f Files) covers(file string) bool {
	_, found := slices.BinarySearch(f, hash(file))

	return found || len(f) >= maxFiles
}

// Files returns the versioned files that clients have asked this node for.
func (s *Stats) Files() Files {
	s.mu.RLock()
	defer s.mu.RUnlock()

	return s.files
}

// classifyFile adapts the run of a request for a versioned file, and reports whether it counts. The first 404 for a file that is
// unknown in any version does not: an open page of the old release may be loading a rare part of itself.
func (s *Stats) classifyFile(q *request, run *Run, lacking bool, former *formerRelease) (counts bool) {
	stem, versioned := stemOf(q.path)
	if !versioned {
		return true
	}

	run.Key = stem

	switch {
	case lacking && former != nil && former.files.mayHave(q.path):
		run.Outcome = paired.Outdated

		return true
	case q.secondTry, s.Files().covers(q.path):
		return true
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.files = s.files.Union(Files{hash(q.path), hash(stem)})

	return !lacking || former == nil || former.files.covers(stem)
}

// stemOf returns what the versions of a page's asset have in common: "app.js" for /assets/app.7d793037.js or /v12/app.js. It
// reports false for other paths, and for a name that cannot contain a version.
func stemOf(file string) (stem string, versioned bool) {
	extension := path.Ext(file)

	switch extension {
	case ".js", ".mjs", ".css", ".map", ".wasm", ".woff", ".woff2", ".ttf",
		".svg", ".png", ".jpg", ".jpeg", ".gif", ".webp", ".avif", ".ico":
	default:
		return "", false
	}

	dir, name := path.Split(strings.TrimSuffix(file, extension))

	stem = name
	if i := strings.IndexAny(name, ".-_"); i >= 0 {
		stem = name[:i]
	}

	if strings.ContainsFunc(stem, unicode.IsDigit) {
		stem = ""
	}

	return stem + extension, stem != name || strings.ContainsFunc(dir, unicode.IsDigit)
}
