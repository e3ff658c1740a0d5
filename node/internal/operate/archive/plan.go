package archive

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// The rules of this file are pure.

const (
	// This many nodes of each release hold a backup.
	copies = 2
	// Backups leave half of a volume free, up to maxFloor. The embedded store warns of low space below that.
	maxFloor = 256 << 20
)

// A File describes a backup on a node. It is part of the wire format.
type File struct {
	ID         string              `msgpack:"i"`
	Occasion   backupfile.Occasion `msgpack:"o"`
	Releases   []string            `msgpack:"r"`
	Started    time.Time           `msgpack:"t"`
	Processes  uint64              `msgpack:"p"`
	Unread     uint64              `msgpack:"u"`
	Bytes      int64               `msgpack:"b"`
	Incomplete bool                `msgpack:"l"` // the cluster had lost processes
	Partial    bool                `msgpack:"s"` // it has a scope
}

// Holdings are the backups of a node, and whether it takes more. They are part of the wire format.
type Holdings struct {
	Files []File        `msgpack:"f"`
	Keeps bool          `msgpack:"k"` // the node takes and copies backups
	Room  int64         `msgpack:"r"` // bytes that it may add
	Every time.Duration `msgpack:"e"` // its interval

	Scheduled bool `msgpack:"s"` // it is taking a scheduled or early backup

	Keep   int           `msgpack:"c"` // its retention
	MaxAge time.Duration `msgpack:"a"`
	Pinned []string      `msgpack:"p"` // IDs of the backups that operators have recently read there
}

// A holder is a member that has answered a survey.
type holder struct {
	ownership.Member
	Holdings
}

func (h *holder) has(id string) bool {
	return slices.ContainsFunc(h.Files, func(f File) bool { return f.ID == id })
}

// stays reports whether a node can be relied on to hold backups.
func (h *holder) stays() bool { return h.Keeps && !h.Draining }

// A survey has the answers of all members.
type survey struct {
	holders     []holder // sorted by ID
	unreachable []ownership.Member
}

// silent returns the names of the members that did not answer: those of a release, or all if that is "".
func (s *survey) silent(release string) (names []string) {
	for _, m := range s.unreachable {
		if release == "" || m.Release == release {
			names = append(names, m.Name)
		}
	}

	return names
}

// files returns each backup once, newest first.
func (s *survey) files() (all []File) {
	for i := range s.holders {
		all = append(all, s.holders[i].Files...)
	}

	slices.SortFunc(all, newestFirst)

	return slices.CompactFunc(all, func(a, b File) bool { return a.ID == b.ID })
}

func newestFirst(a, b File) int {
	return cmp.Or(b.Started.Compare(a.Started), strings.Compare(b.ID, a.ID))
}

// newest returns the newest backup of all processes, or the zero value.
func (s *survey) newest() File {
	for _, f := range s.files() {
		if !f.Partial {
			return f
		}
	}

	return File{}
}

// where returns the holders that match.
func (s *survey) where(match func(*holder) bool) (list []*holder) {
	for i := range s.holders {
		if match(&s.holders[i]) {
			list = append(list, &s.holders[i])
		}
	}

	return list
}

func (s *survey) holdersOf(id string) []*holder {
	return s.where(func(h *holder) bool { return h.has(id) })
}

// staying returns the nodes of a release that hold a backup, and those that should fetch it. They are on two machines if possible.
func (s *survey) staying(f *File, release string) (holding, fetching []*holder) {
	holding = s.where(func(h *holder) bool { return h.Release == release && h.stays() && h.has(f.ID) })
	others := s.where(func(h *holder) bool { return h.Release == release && h.stays() && !h.has(f.ID) && h.Room >= f.Bytes })

	rank := func(h *holder) string { // differs for each backup, which spreads them
		sum := sha256.Sum256([]byte(f.ID + h.Node.String()))

		return string(sum[:])
	}
	slices.SortFunc(others, func(a, b *holder) int { return strings.Compare(rank(a), rank(b)) })

	machines := map[string]bool{}
	for _, h := range holding {
		machines[h.Host] = true
	}

	for _, h := range others {
		if len(machines) < copies && !machines[h.Host] {
			machines[h.Host], fetching = true, append(fetching, h)
		}
	}

	for _, h := range others {
		if len(holding)+len(fetching) < copies && !slices.Contains(fetching, h) {
			fetching = append(fetching, h)
		}
	}

	return holding, fetching
}

// awaited reports whether a release is about to fetch its first copy of a backup.
func (s *survey) awaited(f *File) bool {
	return slices.ContainsFunc(s.holders, func(h holder) bool {
		holding, fetching := s.staying(f, h.Release)

		return len(holding) == 0 && len(fetching) > 0
	})
}

// takers returns the nodes that match and take backups, the most suitable first.
func (s *survey) takers(match func(*holder) bool) []*holder {
	size := s.newest().Bytes
	flaws := func(h *holder) (n int) {
		if h.Draining {
			n += 2
		}

		if h.Room <= size {
			n++
		}

		return n
	}

	list := s.where(func(h *holder) bool { return h.Keeps && match(h) })
	slices.SortStableFunc(list, func(a, b *holder) int { return flaws(a) - flaws(b) })

	return list
}

// A class is a series of backups that only displace each other. Thus neither scheduled backups, failed rollouts nor backups after a
// loss push out the one from before a bad release.
type class struct {
	reason             string
	failed, incomplete bool
}

// A retention decides which backups are kept.
type retention struct {
	keep   int // of each class; 0 for any number
	maxAge time.Duration
	now    time.Time
	pinned map[string]bool // by ID
	// unfinished are restores that may have left processes staged. Their backups expire only by age, because pins end with their node.
	unfinished []notes.UnfinishedRestore

	rollouts map[segue.Revision]rollout
}

// A rollout is what the retention needs to know of one.
type rollout struct {
	to     string
	failed bool // it has ended without being completed
}

// precedes reports whether a backup was taken for the rollout that has its number, and not for one that never started.
func (r *retention) precedes(f *File) bool {
	ro, known := r.rollouts[f.Occasion.Rollout]

	return !known || ro.to == f.Occasion.To
}

// widen applies the most generous settings of the nodes that keep backups, and their pins. Thus all nodes agree, and none that has
// merely joined deletes files in a shared directory.
func (r *retention) widen(s *survey) {
	keepers := s.where(func(h *holder) bool { return h.Keeps })
	if r.keep == 0 && len(keepers) > 0 {
		r.maxAge = 0
	}

	for _, h := range keepers {
		r.keep, r.maxAge = max(r.keep, h.Keep), max(r.maxAge, h.MaxAge)
	}

	r.pinned = map[string]bool{}

	for i := range s.holders {
		for _, id := range s.holders[i].Pinned {
			r.pinned[id] = true
		}
	}
}

func (r *retention) classOf(f *File) class {
	return class{reason: f.Occasion.Reason, failed: r.rollouts[f.Occasion.Rollout].failed || !r.precedes(f), incomplete: f.Incomplete}
}

// kept removes the expired backups from a list, which has the newest first.
func (r *retention) kept(files []File) []File {
	counts := map[class]int{}

	return slices.DeleteFunc(files, func(f File) bool {
		c, keep := r.classOf(&f), r.keep
		counts[c]++

		if f.Occasion.Rollout != 0 && keep == 1 { // the backup before a fix must not displace the one before the bad release
			keep = 2
		}

		return !r.pinned[f.ID] && (r.now.Sub(f.Started) > r.maxAge || (keep > 0 && counts[c] > keep && !r.needed(&f)))
	})
}

// needed reports whether an unfinished restore is repeated or undone from a backup.
func (r *retention) needed(f *File) bool {
	return slices.ContainsFunc(r.unfinished, func(u notes.UnfinishedRestore) bool { return f.ID == u.From || f.ID == u.Undo })
}

// displaced returns the backups that may make room for a new one, the oldest first: all of its class but the newest.
func (r *retention) displaced(files []File, by *File) []File {
	files = slices.DeleteFunc(slices.Clone(files), func(f File) bool { return r.classOf(&f) != r.classOf(by) })
	slices.SortFunc(files, newestFirst)
	slices.Reverse(files)

	return slices.DeleteFunc(files[:max(len(files)-1, 0)], func(f File) bool { return r.pinned[f.ID] || r.needed(&f) })
}

// floor returns the free space that backups leave on a volume.
func floor(total int64) int64 { return min(total/2, maxFloor) }

// room returns how many bytes may be added to backups. They take no more of a volume than stays free.
func room(used, free, total int64) int64 {
	if total == 0 { // the space is unknown
		return 1 << 60
	}

	return max(min((free-used)/2, free-floor(total)), 0)
}
