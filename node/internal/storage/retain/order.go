package retain

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// positions maps each shard of a file or a copy to its position.
type positions map[segue.ShardID]coverage.Position

func (f *File) positions() positions {
	all := positions{}

	for i, id := range f.Shards {
		var p coverage.Position
		if i < len(f.Positions) {
			p = f.Positions[i]
		}

		all[id] = all[id].Latest(p)
	}

	return all
}

// supersedes reports whether p is newer than q in some shard, and older in none.
func (p positions) supersedes(q positions) (newer bool) {
	for id, own := range p {
		if own.Behind(q[id]) {
			return false
		}

		newer = newer || q[id].Behind(own)
	}

	return newer
}

// newestFirst puts each element before those that it supersedes, and otherwise keeps their order.
func newestFirst[T any](list []T, of func(*T) positions) {
	all := make([]positions, len(list))
	for i := range list {
		all[i] = of(&list[i])
	}

	for i := range list {
		// There is no such element if the rest supersede each other in a circle.
		j := i + max(0, slices.IndexFunc(all[i:], func(p positions) bool {
			return !slices.ContainsFunc(all[i:], func(other positions) bool { return other.supersedes(p) })
		}))

		for ; j > i; j-- {
			list[j], list[j-1] = list[j-1], list[j]
			all[j], all[j-1] = all[j-1], all[j]
		}
	}
}

// A listing is a copy with its files.
type listing struct {
	admin.Copy

	files     []File
	positions positions
}

// rank fills in the shards and positions of each copy, and the shards for which it is the newest.
func rank(copies []listing) {
	newest := positions{}

	for i := range copies {
		for id, p := range copies[i].positions {
			newest[id] = newest[id].Latest(p)
		}
	}

	for i := range copies {
		c := &copies[i]
		c.Shards = slices.AppendSeq([]segue.ShardID{}, maps.Keys(c.positions))
		slices.Sort(c.Shards)

		for _, id := range c.Shards {
			p := c.positions[id]
			if p.Known() {
				c.Positions = append(c.Positions, admin.CopyPosition{Shard: id, Epoch: p.Epoch, Writes: p.Writes})
			}

			if !p.Behind(newest[id]) {
				c.Newest = append(c.Newest, id)
			}
		}
	}
}

// A pass reads one file, except for the shards of which a newer file has yet to be read.
type pass struct {
	path  string
	later []segue.ShardID
}

// passes returns the order in which to read files, so that each shard comes from its newest file first. A file is read
// again only if it is newer than another in one shard and older in another.
func passes(files []File) (list []pass) {
	unread := make([]positions, len(files))
	for i := range files {
		unread[i] = files[i].positions()
	}

	for done := map[int]bool{}; len(done) < len(files); {
		for i, own := range unread {
			next, before := pass{path: files[i].Path}, len(own)

			for id, p := range own {
				if slices.ContainsFunc(unread, func(other positions) bool { return p.Behind(other[id]) }) {
					next.later = append(next.later, id)
				} else {
					delete(own, id)
				}
			}

			if !done[i] && (len(own) < before || before == 0) {
				list = append(list, next)
			}

			if len(own) == 0 {
				done[i] = true
			}
		}
	}

	return list
}
