// Package datadir finds a data directory for a node that has been given none.
//
// The directories of a cluster name are numbered, because several nodes may run on one machine, as they do during a deploy.
// A node locks its directory while it runs. A claim in the directory records the installation that it belongs to, so
// that two clusters of one name never get each other's state, and whether its node is a member, so that a restart resumes it.
package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/internal/file/flock"
	"github.com/segue-cluster/segue/internal/file/fsync"
)

const (
	claimFile = "claim.json"
	lockFile  = "lock"
)

// A User is the node that uses a directory.
type User struct {
	// Host is the host part of the node's name.
	Host string `json:"host"`
	// CookieFile, an absolute path, and Keys, the IDs of the cookies, identify the installation. Either suffices: a rotation
	// changes the keys, and the file may be moved.
	CookieFile string   `json:"cookie_file,omitempty"`
	Keys       []string `json:"keys"`
}

func (u *User) sameInstallation(other *User) bool {
	return (u.CookieFile != "" && u.CookieFile == other.CookieFile) ||
		slices.ContainsFunc(u.Keys, func(key string) bool { return slices.Contains(other.Keys, key) })
}

// A claim is the content of [claimFile].
type claim struct {
	User

	// Vacant is set until the node has joined its cluster, and again once it has left. The directory then has no shard.
	Vacant bool `json:"vacant,omitempty"`
}

// A candidate is an existing directory.
type candidate struct {
	claim

	path    string
	number  int
	claimed time.Time
}

// A Dir is a directory that this process has locked.
type Dir struct {
	Path string

	user   User
	lock   flock.File
	others []candidate // the other directories that held state when this one was chosen
}

// Find locks a subdirectory of parent for a user, and creates one if all are taken. It prefers those that hold state, then one
// that had the user's host, and then the state of the most recent start or else the lowest number.
func Find(parent string, user User) (*Dir, error) {
	all, err := list(parent, user)
	if err != nil {
		return nil, err
	}

	last := 0

	for _, c := range all {
		last = max(last, c.number)

		if !user.sameInstallation(&c.User) {
			continue
		}

		if d, locked, err := take(&c, user, all); locked || err != nil {
			return d, err
		}
	}

	for number := last + 1; ; number++ {
		fresh := candidate{Vacant: true, path: filepath.Join(parent, strconv.Itoa(number))}

		switch err := os.Mkdir(fresh.path, 0o700); {
		case errors.Is(err, fs.ErrExist): // another node was faster
			continue
		case err != nil:
			return nil, err
		}

		if d, locked, err := take(&fresh, user, all); locked || err != nil {
			return d, err
		}
	}
}

// list returns the numbered subdirectories of parent, the best for a user first.
func list(parent string, user User) ([]candidate, error) {
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return nil, err
	}

	entries, err := os.ReadDir(parent)
	if err != nil {
		return nil, err
	}

	var all []candidate

	for _, e := range entries {
		if number, err := strconv.Atoi(e.Name()); err == nil && number > 0 {
			all = append(all, read(filepath.Join(parent, e.Name()), number, user))
		}
	}

	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(first(!a.Vacant, !b.Vacant), first(a.Host == user.Host, b.Host == user.Host),
			b.claimed.Compare(a.claimed), cmp.Compare(a.number, b.number))
	})

	return all, nil
}

// first orders true before false.
func first(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}

	return 1
}

// read describes a directory. One without a readable claim, such as a copy of an explicit data directory, counts as the user's,
// and as holding state unless it has no file besides its lock.
func read(path string, number int, user User) candidate {
	c := candidate{path: path, number: number}

	content, err := os.ReadFile(filepath.Join(path, claimFile))
	if err != nil || json.Unmarshal(content, &c.claim) != nil {
		files, err := os.ReadDir(path)
		files = slices.DeleteFunc(files, func(f fs.DirEntry) bool { return f.Name() == lockFile || f.Name() == claimFile+".new" })
		c.claim = claim{CookieFile: user.CookieFile, Keys: user.Keys, Vacant: err == nil && len(files) == 0}
	}

	if info, err := os.Stat(filepath.Join(path, claimFile)); err == nil && !c.Vacant {
		c.claimed = info.ModTime()
	}

	return c
}

// take locks and claims a directory, unless another process has locked it.
func take(c *candidate, user User, all []candidate) (d *Dir, locked bool, err error) {
	d = &Dir{Path: c.path, user: user}
	d.others = slices.DeleteFunc(slices.Clone(all), func(other candidate) bool { return other.Vacant || other.path == c.path })

	if _, err := d.lock.Open(filepath.Join(c.path, lockFile), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return nil, false, err
	}

	locked, err = d.lock.TryLock()
	if locked {
		err = d.write(c.Vacant)
	}

	if err != nil || !locked {
		return nil, false, errors.Join(err, d.lock.Close())
	}

	return d, true, nil
}

// write replaces the claim atomically.
func (d *Dir) write(vacant bool) error {
	content, err := json.Marshal(claim{d.user, vacant})
	if err != nil {
		return err
	}

	path := filepath.Join(d.Path, claimFile)

	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}

	_, err = f.Write(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}

	return errors.Join(os.Rename(f.Name(), path), fsync.Dir(d.Path))
}

// Occupy records that the node has joined its cluster.
func (d *Dir) Occupy() error { return d.write(false) }

// Vacate records that the node has left its cluster.
func (d *Dir) Vacate() error { return d.write(true) }

// Close releases the directory.
func (d *Dir) Close() error { return d.lock.Close() }

// MayForm returns an error if a node whose directory belongs to no cluster would form an empty one beside the state of another
// directory. A node with seeds forms none while one of them belongs to the installation's cluster.
func (d *Dir) MayForm(hasSeeds bool) error {
	i := slices.IndexFunc(d.others, func(c candidate) bool { return d.user.sameInstallation(&c.User) })

	switch {
	case i >= 0 && !hasSeeds:
		return fmt.Errorf("node %s of this cluster is still running on %s: wait for its exit, or add this node with --join; "+
			"for a separate cluster, set --cluster or --data-dir", d.others[i].Host, d.others[i].path)
	case i < 0 && len(d.others) > 0:
		return fmt.Errorf("%s holds a cluster of the same name with another cookie: to continue with its state, pass it as --data-dir; "+
			"to begin without it, delete it or set --cluster", d.others[0].path)
	}

	return nil
}
