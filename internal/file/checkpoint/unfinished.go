package checkpoint

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/store"
)

// unfinishedInfix and a random text follow the name of a checkpoint while [Write] fills it.
const unfinishedInfix = ".new-"

// isUnfinished reports whether a file is a checkpoint that its writer did not complete, or a side file of its store.
func isUnfinished(path string) bool {
	return strings.HasPrefix(filepath.Base(path), fileName+unfinishedInfix)
}

// loadUnfinished lists an unfinished checkpoint as [Used]. It is never restored, but its complete shards may be the only
// copy. A file that cannot be read stays, and does not keep the node from starting.
func (d *Dir) loadUnfinished(name string) {
	random, _, _ := strings.Cut(strings.TrimPrefix(name, fileName+unfinishedInfix), ".")

	u := Used{Path: filepath.Join(d.path, fileName+unfinishedInfix+random)}
	if slices.ContainsFunc(d.used, func(other Used) bool { return other.Path == u.Path }) {
		return
	}

	var err error

	u.Inc, err = Each(u.Path, d.node, func(s Shard) { u.Shards = appendUsed(u.Shards, s, false) })

	err = u.damage(err)
	if err != nil {
		d.log.Error("checkpoint is damaged", "err", err, "shards_read", len(u.Shards), "copy", u.Path)
	}

	u.Damaged = err != nil
	if !u.Damaged || errors.Is(err, ErrDamaged) {
		d.used = append(d.used, u)
	}
}

// damage returns err, an error from reading u, or nil if it only means that an unfinished file lacks its last entries.
func (u *Used) damage(err error) error {
	if isUnfinished(u.Path) && errors.Is(err, store.ErrNotFound) {
		return nil
	}

	return err
}

// files returns the path of u, after those of the side files that its store has left.
func (u *Used) files() (paths []string) {
	if dir, name := filepath.Split(u.Path); isUnfinished(name) {
		entries, _ := os.ReadDir(dir) // the next start finds any that are missed

		for _, e := range entries {
			if strings.HasPrefix(e.Name(), name+".") {
				paths = append(paths, filepath.Join(dir, e.Name()))
			}
		}
	}

	return append(paths, u.Path)
}
