package identity

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// The suffixes of the files next to a cookie during a rotation.
const (
	NextSuffix = ".next" // the new cookie, put there by the operator
	PrevSuffix = ".prev" // the old one, until no node accepts it any more
)

// CookieFiles are a cookie's file and its rotation files. The files that exist record this
// node's progress, so that a rotation survives a restart. It is safe for concurrent use.
type CookieFiles struct {
	path    string
	cluster string
	policy  Policy

	mu    sync.Mutex // guards the field below
	known map[Cookie]*Keys
}

// NewCookieFiles returns the files of the cookie at path, for a cluster. It reads
// nothing.
func NewCookieFiles(path, cluster string, policy Policy) *CookieFiles {
	return &CookieFiles{path: path, cluster: cluster, policy: policy, known: map[Cookie]*Keys{}}
}

// Path returns the path of the cookie file.
func (f *CookieFiles) Path() string { return f.path }

// Load returns the keys that a node starts with: the cookie's own first, then those of the
// rotation files.
func (f *CookieFiles) Load() ([]*Keys, error) {
	current, err := f.read(f.path)
	if err != nil {
		return nil, err
	}

	keys := []*Keys{current}

	for _, suffix := range [...]string{NextSuffix, PrevSuffix} {
		k, err := f.read(f.path + suffix)

		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		case k.id != current.id:
			keys = append(keys, k)
		}
	}

	return keys, nil
}

// Current returns the keys of the cookie file's current content.
func (f *CookieFiles) Current() (*Keys, error) { return f.read(f.path) }

// Next returns the keys of the new cookie. Without one the error matches
// fs.ErrNotExist.
func (f *CookieFiles) Next() (*Keys, error) { return f.read(f.path + NextSuffix) }

// Adopt makes the new cookie the one that the node starts with, and keeps the old one next to
// it. It does nothing without a new cookie. After an error, the node starts as before.
func (f *CookieFiles) Adopt() error {
	old, err := readSecret(f.path)
	if err != nil {
		return err
	}

	next := f.path + NextSuffix
	if _, err := os.Stat(next); errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	if err := writeSecret(f.path+PrevSuffix, old); err != nil {
		return err
	}

	switch err := os.Rename(next, f.path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil // another node that shares these files renamed it first
	case err != nil:
		return fmt.Errorf("cookie file: %w", err)
	}

	syncDir(f.path)

	return nil
}

// Forget removes the old cookie.
func (f *CookieFiles) Forget() error {
	prev := f.path + PrevSuffix

	// On a read-only mount, removing a file fails even if it does not exist.
	if _, err := os.Lstat(prev); errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	switch err := os.Remove(prev); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("cookie file: %w", err)
	}

	syncDir(f.path)

	return nil
}

// read returns the keys of the cookie in a file. It caches them, because deriving them from a user-chosen cookie
// takes half a second.
func (f *CookieFiles) read(path string) (*Keys, error) {
	cookie, err := ReadCookieFile(path, f.policy)
	if err != nil {
		return nil, err
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	if k := f.known[cookie]; k != nil {
		return k, nil
	}

	k, err := Derive(cookie, f.cluster)
	if err != nil {
		return nil, fmt.Errorf("cookie file %s: %w", path, err)
	}

	if len(f.known) >= maxKnown {
		clear(f.known)
	}

	f.known[cookie] = k

	return k, nil
}

// maxKnown limits the key cache. It exceeds the number of cookies in one rotation.
const maxKnown = 4

// writeSecret atomically replaces the file at path.
func writeSecret(path, text string) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*") // mode 0600
	if err != nil {
		return fmt.Errorf("cookie file: %w", err)
	}

	_, err = f.WriteString(text)
	if err == nil {
		err = f.Sync()
	}

	err = errors.Join(err, f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}

	if err != nil {
		return fmt.Errorf("cookie file: %w", errors.Join(err, os.Remove(f.Name())))
	}

	return nil
}

// syncDir syncs the directory that contains path, so that a rename or removal survives a power loss. It ignores
// errors.
func syncDir(path string) {
	if d, err := os.Open(filepath.Dir(path)); err == nil {
		_ = errors.Join(d.Sync(), d.Close())
	}
}
