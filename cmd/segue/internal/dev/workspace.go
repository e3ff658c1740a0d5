package dev

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/segue-cluster/segue/internal/cluster/identity"
)

const (
	workspaceName = ".segue"
	dataDirPrefix = "node-"
)

// A workspace is the .segue directory of a service's main package. It keeps the service's state between runs of
// "segue dev".
type workspace struct {
	dir      string
	sockets  string   // a temporary directory, because the path of a socket must be short
	lock     *os.File // holds the flock on dir
	dataDirs []string // data directories found at the start, oldest first
}

// openWorkspace creates or opens the workspace in a package's directory, and locks it.
func openWorkspace(parent string, reset bool) (*workspace, error) {
	w := &workspace{dir: filepath.Join(parent, workspaceName)}

	err := w.acquire()
	if err == nil && reset {
		err = os.RemoveAll(w.state())
	}

	if err == nil {
		err = w.prepare()
	}

	if err != nil {
		w.close()

		return nil, fmt.Errorf("%s: %w", w.dir, err)
	}

	return w, nil
}

func (w *workspace) acquire() (err error) {
	if err := os.MkdirAll(w.dir, 0o700); err != nil {
		return err
	}

	w.lock, err = os.Open(w.dir)
	if err != nil {
		return err
	}

	err = syscall.Flock(int(w.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return errors.New(`another "segue dev" runs this package; stop it first`)
	}

	return err
}

func (w *workspace) prepare() error {
	err := errors.Join(os.MkdirAll(w.state(), 0o700), os.RemoveAll(w.trash()),
		os.WriteFile(filepath.Join(w.dir, ".gitignore"), []byte("*\n"), 0o600))
	if err != nil {
		return err
	}

	if _, err := identity.WriteCookieFile(w.cookie()); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	entries, err := os.ReadDir(w.state())
	if err != nil {
		return err
	}

	var builds []int

	for _, e := range entries {
		if build, err := strconv.Atoi(strings.TrimPrefix(e.Name(), dataDirPrefix)); err == nil && e.IsDir() {
			builds = append(builds, build)
		}
	}

	slices.Sort(builds)

	for _, build := range builds {
		w.dataDirs = append(w.dataDirs, w.dataDir(build))
	}

	if _, err := os.Stat(w.history()); err != nil && slices.ContainsFunc(w.dataDirs, hasRun) {
		return fmt.Errorf(`the state has no schema history: %w; "segue dev --reset" deletes the state`, err)
	}

	w.sockets, err = os.MkdirTemp("", "segue-dev")

	return err
}

// hasRun reports whether a node has served from a data directory.
func hasRun(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "store-position"))

	return err == nil
}

func (w *workspace) close() {
	_ = os.RemoveAll(w.sockets) // best effort: a leftover temporary directory is harmless

	if w.lock != nil {
		_ = w.lock.Close() // opened only for the lock, so an error loses no data
	}
}

func (w *workspace) binary() string            { return filepath.Join(w.dir, "service") }
func (w *workspace) trash() string             { return filepath.Join(w.dir, "trash") }
func (w *workspace) state() string             { return filepath.Join(w.dir, "state") }
func (w *workspace) cookie() string            { return filepath.Join(w.state(), "cookie") }
func (w *workspace) history() string           { return filepath.Join(w.state(), "schemas.json") }
func (w *workspace) socket(name string) string { return filepath.Join(w.sockets, name) }

func (w *workspace) dataDir(build int) string {
	return filepath.Join(w.state(), dataDirPrefix+strconv.Itoa(build))
}

// nextBuild increments the build counter that is stored with the state, and returns the new value.
func (w *workspace) nextBuild() (int, error) {
	path, last := filepath.Join(w.state(), "last-build"), 0

	text, err := os.ReadFile(path)
	if err == nil {
		last, err = strconv.Atoi(string(text))
	}

	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf(`failed to read %s: %w; "segue dev --reset" deletes the state`, path, err)
	}

	if err := os.WriteFile(path+".new", []byte(strconv.Itoa(last+1)), 0o600); err != nil {
		return 0, err
	}

	return last + 1, os.Rename(path+".new", path)
}
