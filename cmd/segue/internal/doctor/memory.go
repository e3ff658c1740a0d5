package doctor

import (
	"regexp"
	"slices"
	"strconv"

	"github.com/segue-cluster/segue/admin"
)

// usableMemory is the share of its memory limit up to which a node accepts shards and mirrors.
const usableMemory = 0.75

var (
	memoryUsed  = regexp.MustCompile(`(?m)^segue_memory_used_bytes (\S+)$`)
	memoryLimit = regexp.MustCompile(`(?m)^segue_memory_limit_bytes (\S+)$`)
)

// mebibytes returns the value of a metric of bytes, or 0 if the node has not reported it.
func (x *scrape) mebibytes(metric *regexp.Regexp) float64 {
	m := metric.FindSubmatch(x.text)
	if m == nil {
		return 0
	}

	bytes, _ := strconv.ParseFloat(string(m[1]), 64)

	return bytes / (1 << 20)
}

// noSpareMemory warns if the nodes that own shards could not absorb the loss of the one with the highest memory limit. It
// reports nothing unless the limits of all those nodes are known.
func noSpareMemory(s *Survey) []Finding {
	var (
		used, total, most float64
		largest           string
	)

	for i := range s.scrapes {
		x := &s.scrapes[i]
		if !slices.ContainsFunc(s.members, func(m admin.Member) bool { return m.Node == x.node && m.Shards > 0 }) {
			continue
		}

		limit := x.mebibytes(memoryLimit)
		if limit == 0 {
			return nil
		}

		used += x.mebibytes(memoryUsed)
		total += limit

		if limit > most {
			most, largest = limit, x.node
		}
	}

	if room := usableMemory * (total - most); room > 0 && used > room {
		return findingf(risky, "add a node, or raise the memory limits",
			"the cluster may not absorb the loss of %s: its nodes use %.0f MiB of memory, and the others have room for %.0f MiB",
			largest, used, room)
	}

	return nil
}
