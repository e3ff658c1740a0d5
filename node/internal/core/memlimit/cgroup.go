package memlimit

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// unlimited is below the values with which cgroup v1 and the runtime say "no limit".
const unlimited = 1 << 62

// A hierarchy names the files of one version of the cgroup memory controller.
type hierarchy struct {
	controller, mount, usage, statPrefix string
	limits                               []string // the lowest applies
}

// A cgroupFS reads the files of cgroups.
type cgroupFS struct {
	root   fs.FS
	failed bool // a file could not be read for now
}

// cgroupUsage returns the reading of the program's cgroup, or of the ancestor with the
// lowest limit, without the page cache. It is zero if there is no limit. The reading is invalid if ok is false, as
// when the program has run out of file descriptors.
func cgroupUsage(system fs.FS) (lowest Usage, ok bool) {
	root := &cgroupFS{root: system}
	groups := root.readText("proc/self/cgroup")

	for _, h := range [...]hierarchy{
		// Above memory.high, the kernel throttles a program so much that its node would lose its lease.
		{"", "sys/fs/cgroup", "memory.current", "", []string{"memory.max", "memory.high"}},
		{"memory", "sys/fs/cgroup/memory", "memory.usage_in_bytes", "total_", []string{"memory.limit_in_bytes"}},
	} {
		// In a container, the program's cgroup may be mounted as the root, which the walk upwards also reaches.
		for dir := h.directory(groups); strings.HasPrefix(dir, h.mount); dir = path.Dir(dir) {
			if u := h.read(root, dir); u.Limit > 0 && (lowest.Limit == 0 || u.Limit < lowest.Limit) {
				lowest = u
			}
		}
	}

	return lowest, !root.failed
}

// directory finds the program's group in the text of /proc/self/cgroup, "" if it has none.
func (h hierarchy) directory(groups string) string {
	for line := range strings.SplitSeq(groups, "\n") {
		if f := strings.SplitN(line, ":", 3); len(f) == 3 && slices.Contains(strings.Split(f[1], ","), h.controller) {
			return path.Join(h.mount, f[2])
		}
	}

	return ""
}

func (h hierarchy) read(root *cgroupFS, dir string) Usage {
	limit := uint64(unlimited)

	for _, name := range h.limits {
		if n := number(root.readText(path.Join(dir, name))); n > 0 {
			limit = min(limit, n)
		}
	}

	if limit == unlimited {
		return Usage{}
	}

	used := number(root.readText(path.Join(dir, h.usage)))

	for line := range strings.Lines(root.readText(path.Join(dir, "memory.stat"))) {
		// Subtract the reclaimable caches. These counters exclude tmpfs, which the kernel cannot reclaim.
		switch key, value, _ := strings.Cut(line, " "); key {
		case h.statPrefix + "active_file", h.statPrefix + "inactive_file", "slab_reclaimable":
			used -= min(used, number(value))
		}
	}

	return Usage{Used: used, Limit: limit}
}

// readText returns "" for a file that this system lacks.
func (c *cgroupFS) readText(name string) string {
	b, err := fs.ReadFile(c.root, name)
	if err != nil {
		c.failed = c.failed || (!errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission))

		return ""
	}

	return string(b)
}

// number parses a decimal number. It returns 0 for any other text, such as "max".
func number(text string) uint64 {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0
	}

	return n
}
