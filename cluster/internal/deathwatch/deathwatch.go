//go:build linux || darwin

package deathwatch

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/segue-cluster/segue"
)

const (
	// StaleAfter is how long [Hold] keeps a file after it has first found it unlocked.
	StaleAfter = time.Hour

	sweepLimit   = 1000  // files that one Hold looks at
	contentLimit = 512   // bytes, more than a file of this package holds
	modeExpiring = 0o400 // file mode that marks a file as found unlocked; its modification time says when
	suffix       = ".alive"
)

// A Lock shows that this process is alive, until it is closed or the process exits.
type Lock struct {
	path string

	mu     sync.Mutex // guards the fields below
	fd     int        // not an *os.File, whose finalizer would release the lock
	closed bool
}

// Hold declares this run of the node alive. If dir or its parent does not exist, it is created
// for this user only. Hold rejects a directory that others can write to, an existing file (a
// reused start token) and, with [errors.ErrUnsupported], a file system with unreliable locks.
// A node works without a Lock, but its death cannot be confirmed.
func Hold(dir string, id segue.NodeID, start uint64) (*Lock, error) {
	if id.IsZero() || start == 0 {
		return nil, errors.New("deathwatch: node ID and start token are required")
	}

	if err := secureDir(dir); err != nil {
		return nil, fmt.Errorf("deathwatch: %w", err)
	}

	sweep(dir, time.Now())

	path := pathOf(dir, id, start)

	fd, err := openRetry(path, syscall.O_RDWR|syscall.O_CREAT|syscall.O_EXCL|syscall.O_NOFOLLOW|syscall.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, fmt.Errorf("deathwatch: create %s: %w", path, err)
	}

	if err := lockAndFill(fd, path, content(id, start, BootID())); err != nil {
		return nil, errors.Join(fmt.Errorf("deathwatch: %s: %w", path, err), removeLock(path), syscall.Close(fd))
	}

	return &Lock{path: path, fd: fd}, nil
}

// lockAndFill locks the file and then writes text. In the opposite order, a live node could appear dead.
func lockAndFill(fd int, path, text string) error {
	if err := localLocks(fd); err != nil {
		return err
	}

	if err := flockRetry(fd, syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("lock: %w", err)
	}

	if err := recordOrigin(fd, path); err != nil {
		return err
	}

	n, err := syscall.Write(fd, []byte(text))
	if err == nil && n < len(text) {
		err = io.ErrShortWrite
	}

	if err != nil {
		return fmt.Errorf("write: %w", err)
	}

	return nil
}

// Close releases the lock and removes the file, for a node that has left. Call it last, when
// the node can no longer act. It does nothing after Close or Abandon.
func (l *Lock) Close() error { return l.release(removeLock) }

// Abandon releases the lock and keeps the file, so that the node's death can be confirmed.
// Call it last, like Close.
func (l *Lock) Abandon() error {
	return l.release(func(string) error { return nil })
}

func (l *Lock) release(remove func(path string) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.closed {
		return nil
	}

	l.closed = true

	err := remove(l.path)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}

	if err := errors.Join(err, syscall.Close(l.fd)); err != nil {
		return fmt.Errorf("deathwatch: release %s: %w", l.path, err)
	}

	return nil
}

// Certify reports whether this run of the node is certainly dead. False without an error is
// inconclusive: the node is running or suspended, never held a lock here, closed it, or ran in
// another boot. An error, always with false, says why the check failed.
func Certify(dir string, id segue.NodeID, start uint64) (dead bool, err error) {
	boot := BootID()
	if boot == "" {
		return false, nil
	}

	if err := checkDir(dir); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}

		return false, fmt.Errorf("deathwatch: %w", err)
	}

	path := pathOf(dir, id, start)

	fd, err := openRetry(path, syscall.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}

		return false, fmt.Errorf("deathwatch: open %s: %w", path, err)
	}

	dead, err = certifyFile(fd, path, content(id, start, boot))
	if dead {
		dead, err = isOriginal(fd, path)
	}

	if err := errors.Join(err, syscall.Close(fd)); err != nil {
		return false, fmt.Errorf("deathwatch: %s: %w", path, err)
	}

	return dead, nil
}

func certifyFile(fd int, path, want string) (dead bool, err error) {
	if err := localLocks(fd); err != nil {
		return false, err
	}

	got, err := readAll(fd)
	if err != nil || got != want {
		return false, err // the file is incomplete or from another boot
	}

	switch err := flockRetry(fd, syscall.LOCK_SH|syscall.LOCK_NB); {
	case errors.Is(err, syscall.EWOULDBLOCK):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("lock: %w", err)
	}

	return sameFile(fd, path)
}

// sameFile reports false if path now names a different file than fd. This package removes files, in Close and
// sweep, but never recreates them, so the lock of a replaced file proves nothing.
func sameFile(fd int, path string) (bool, error) {
	var opened, named syscall.Stat_t
	if err := syscall.Fstat(fd, &opened); err != nil {
		return false, fmt.Errorf("stat: %w", err)
	}

	err := syscall.Lstat(path, &named)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil // removed since it was opened, and its lock was released
	}

	if err != nil {
		return false, fmt.Errorf("stat: %w", err)
	}

	return opened.Dev == named.Dev && opened.Ino == named.Ino, nil
}

// sweep removes the unlocked files in dir that it marked at least StaleAfter ago. It ignores errors.
func sweep(dir string, now time.Time) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return
	}

	for _, e := range entries[:min(len(entries), sweepLimit)] {
		info, err := e.Info()
		if err != nil || !info.Mode().IsRegular() || !strings.HasSuffix(e.Name(), suffix) || now.Sub(info.ModTime()) < StaleAfter {
			continue
		}

		expire(filepath.Join(dir, e.Name()), info.Mode().Perm() == modeExpiring, now)
	}
}

// expire marks an unlocked file with modeExpiring, or removes one that is already marked. An unmarked file is not
// removed, however old: its modification time is its node's start, so it may be the proof of a crash that has only
// just happened.
func expire(path string, marked bool, now time.Time) {
	fd, err := openRetry(path, syscall.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		return
	}

	switch { // after a failure, the next sweep tries again
	case flockRetry(fd, syscall.LOCK_SH|syscall.LOCK_NB) != nil:
	case marked:
		_ = removeLock(path)
	case os.Chtimes(path, now, now) == nil:
		_ = syscall.Fchmod(fd, modeExpiring)
	}

	_ = syscall.Close(fd)
}

func pathOf(dir string, id segue.NodeID, start uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%s-%016x%s", id, start, suffix))
}

// content returns the text of a node's lock file.
func content(id segue.NodeID, start uint64, boot string) string {
	return fmt.Sprintf("segue alive 1\nnode %s\nstart %016x\nboot %s\n", id, start, boot)
}

func readAll(fd int) (string, error) {
	buf := make([]byte, contentLimit)

	for n := 0; ; {
		k, err := syscall.Read(fd, buf[n:])

		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return "", fmt.Errorf("read: %w", err)
		case k == 0: // the end, or a full buffer
			return string(buf[:n]), nil
		default:
			n += k
		}
	}
}

// openRetry opens a file and retries on EINTR, which a Go program can get at any time.
func openRetry(path string, flags int, mode uint32) (fd int, err error) {
	for {
		fd, err = syscall.Open(path, flags, mode)
		if !errors.Is(err, syscall.EINTR) {
			return fd, err
		}
	}
}

func flockRetry(fd, how int) error {
	for {
		err := syscall.Flock(fd, how)
		if !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}
