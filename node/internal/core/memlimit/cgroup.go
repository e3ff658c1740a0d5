package memlimit

import (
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
	controller, mount, limit, usage, statPrefix string
}

// cgroupUsage returns the reading of the program's cgroup, or of the ancestor with the
// lowest limit, without the page cache. It is zero if there is no limit.
func cgroupUsage(root fs.FS) Usage {
	var lowest Usage

	groups := readText(root, "proc/self/cgroup")

	for _, h := range [...]hierarchy{
		{"", "sys/fs/cgroup", "memory.max", "memory.current", ""},
		{"memory", "sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.usage_in_bytes", "total_"},
	} {
		// In a container, the program's cgroup may be mounted as the root, which the walk upwards also reaches.
		for dir := h.directory(groups); strings.HasPrefix(dir, h.mount); dir = path.Dir(dir) {
			if u := h.read(root, dir); u.Limit > 0 && (lowest.Limit == 0 || u.Limit < lowest.Limit) {
				lowest = u
			}
		}
	}

	return lowest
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

func (h hierarchy) read(root fs.FS, dir string) Usage {
	limit := number(readText(root, path.Join(dir, h.limit)))
	if limit == 0 || limit >= unlimited {
		return Usage{}
	}

	used := number(readText(root, path.Join(dir, h.usage)))

	for line := range strings.Lines(readText(root, path.Join(dir, "memory.stat"))) {
		// Subtract the reclaimable caches. These counters exclude tmpfs, which the kernel cannot reclaim.
		switch key, value, _ := strings.Cut(line, " "); key {
		case h.statPrefix + "active_file", h.statPrefix + "inactive_file", "slab_reclaimable":
			used -= min(used, number(value))
		}
	}

	return Usage{Used: used, Limit: limit}
}

// readText returns "" for a file that this system lacks.
func readText(root fs.FS, name string) string {
	b, err := fs.ReadFile(root, name)
	if err != nil {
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
