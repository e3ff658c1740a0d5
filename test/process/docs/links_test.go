package docs_test

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// releasedCitations are the pages and headings that the binaries, alerts and dashboards of the previous release print.
const releasedCitations = `docs/guides/deploy.md docs/guides/evolve-state.md
docs/guides/persist.md#mirrors docs/guides/roll-out.md#pacing docs/runbooks/rollouts.md docs/runbooks/cluster.md#a-backup-failed
docs/runbooks/cluster.md#a-checkpoint-would-fail docs/runbooks/cluster.md#a-disk-is-full docs/runbooks/cluster.md#a-node-is-down
docs/runbooks/cluster.md#a-node-disk-or-link-is-slow docs/runbooks/cluster.md#there-is-no-leader
docs/runbooks/processes.md#a-handler-crashes-its-node docs/runbooks/processes.md#a-handler-does-not-return
docs/runbooks/processes.md#a-process-is-poisoned docs/runbooks/processes.md#processes-were-lost`

// Code, alerts, scripts and released versions cite pages and headings that exist.
func TestCitedDocumentsExist(t *testing.T) {
	citing := map[string]string{".ci/run": read(t, ".ci/run"), "a released version": releasedCitations}
	for _, suffix := range []string{".go", ".yml", ".yaml", ".json", ".service", "Makefile"} {
		maps.Copy(citing, files(t, suffix))
	}

	for name, text := range citing {
		for citation := range matches(`(docs/[\w/-]+\.(?:md|svg|png)(?:#[\w-]+)?)`, text) {
			page, anchor, _ := strings.Cut(citation, "#")
			if _, err := os.Stat(page); err != nil {
				t.Errorf("%s cites %s: %v", name, citation, err)
			} else if anchor != "" && !anchors(read(t, page))[anchor] {
				t.Errorf("%s cites %s, but there is no such heading", name, citation)
			}
		}
	}
}

func TestPagesAreWithinTwoClicks(t *testing.T) {
	pages := files(t, ".md")
	reached := map[string]bool{"README.md": true}

	for range 2 {
		for name := range maps.Clone(reached) {
			for link := range matches(`\]\(([^)#\s]+)`, pages[name]) {
				reached[path.Join(path.Dir(name), link)] = true
			}
		}
	}

	for name := range pages {
		if strings.HasPrefix(name, "docs/") && !reached[name] {
			t.Errorf("%s is more than two links away from README.md", name)
		}
	}
}

// packageTree returns the paths in the tree of ARCHITECTURE.md, except bare folders at the top. A line begins with
// names, which are relative to the nearest line above it that is indented less. Two spaces precede the description.
func packageTree(t *testing.T) map[string]bool {
	t.Helper()

	_, tree, _ := strings.Cut(section(t, "ARCHITECTURE.md", "## Packages"), "```text\n")
	tree, _, _ = strings.Cut(tree, "```")

	paths := map[string]bool{}

	var parents []string

	for line := range strings.Lines(tree) {
		text := strings.TrimLeft(line, " ")
		names, _, described := strings.Cut(strings.TrimSpace(text), "  ")

		depth := (len(line) - len(text)) / 2
		if depth > len(parents) { // the description continues
			continue
		}

		parents = parents[:depth]

		for name := range strings.SplitSeq(names, ", ") {
			if described || len(parents) > 0 {
				paths[path.Join(path.Join(parents...), name)] = true
			}
		}

		parents = append(parents, names)
	}

	return paths
}

// Each package is in the tree, by itself or under the nearest "dir/...", and no entry is left over.
func TestPackagesAreInTheArchitecture(t *testing.T) {
	rows := packageTree(t)
	there := map[string]bool{}

	for name := range files(t, ".go") {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}

		dir := path.Dir(name)
		if dir == "." {
			dir = "segue"
		}

		row := dir
		for parent := dir; !rows[row] && parent != "."; parent = path.Dir(parent) {
			row = parent + "/..."
		}

		there[row] = true
	}

	same(t, "packages", rows, there)
}

func TestLinksResolve(t *testing.T) {
	docs := files(t, ".md")
	code := regexp.MustCompile("(?ms)^```.*?^```$")

	for name, text := range docs {
		docs[name] = code.ReplaceAllString(text, "")
	}

	for name, text := range docs {
		for link := range matches(`\]\(([^)\s]+)\)`, text) {
			if strings.Contains(link, "://") {
				continue
			}

			file, anchor, _ := strings.Cut(link, "#")
			to := name

			if file != "" {
				to = path.Join(path.Dir(name), file)
			}

			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s links to %s: %v", name, link, err)
			} else if anchor != "" && !anchors(docs[to])[anchor] {
				t.Errorf("%s links to %s, but there is no such heading", name, link)
			}
		}
	}
}

// anchors returns the anchors of the headings of a document.
func anchors(text string) map[string]bool {
	found := map[string]bool{}
	odd := regexp.MustCompile(`[^a-z0-9 _-]`)

	for heading := range matches(`(?m)^#+ (.+)$`, text) {
		found[strings.ReplaceAll(odd.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")] = true
	}

	return found
}

// Files, tests and directories of the tree that documents name exist.
func TestSourcesNamedInDocumentsExist(t *testing.T) {
	var code strings.Builder

	dirs := map[string]bool{}

	for name, text := range files(t, ".go") {
		code.WriteString(text)

		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			dirs[path.Base(dir)] = dirs[path.Base(dir)] || !strings.Contains(dir, "/")
		}
	}

	for name, text := range files(t, ".md") {
		for ref := range matches("`([a-z]+/[A-Za-z0-9_./*-]+)`", text) {
			if top, _, _ := strings.Cut(ref, "/"); !dirs[top] && top != "docs" {
				continue // not of this tree
			}

			file := strings.TrimSuffix(ref, "/...")
			if ext := path.Ext(file); len(ext) > len(".yaml") || strings.ToLower(ext) != ext { // a name in a package
				dir, base := path.Split(ref)
				base, _, _ = strings.Cut(base, ".")
				file = dir + base
			}

			if found, err := filepath.Glob(file); err != nil || len(found) == 0 {
				t.Errorf("%s names %s, which does not exist", name, ref)
			}
		}

		for test := range matches("`(Test[A-Za-z0-9]+)`", text) {
			if !strings.Contains(code.String(), "func "+test+"(") {
				t.Errorf("%s names %s, which does not exist", name, test)
			}
		}
	}
}
