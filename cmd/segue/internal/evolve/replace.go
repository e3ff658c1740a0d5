package evolve

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

var errChanged = errors.New("the file was changed meanwhile; run the command again")

// A file is a source file with its old and new content.
type file struct {
	path          string
	before, after []byte
}

// replaceAll gives all files their new content, or none. It prepares every write before the first rename.
func replaceAll(files []file) error {
	var staged []stagedFile

	for _, f := range files {
		s, err := stage(f)
		staged = append(staged, s)
		if err != nil {
			removeCopies(staged)

			return fmt.Errorf("failed to write %s: %w", f.path, err)
		}
	}

	return install(staged)
}

// install renames the staged files into place. After a failure it restores the files that it has replaced, and keeps
// the backup of any that it cannot restore.
func install(staged []stagedFile) error {
	for i, s := range staged {
		err := os.Rename(s.next, s.path)
		if err == nil {
			continue
		}

		removeCopies(staged[i:])

		for _, done := range staged[:i] {
			if failed := os.Rename(done.backup, done.path); failed != nil {
				err = errors.Join(err, fmt.Errorf("failed to restore %s; its old content is in %s: %w", done.path, done.backup, failed))
			}
		}

		return fmt.Errorf("failed to write %s: %w", s.path, err)
	}

	removeCopies(staged)

	return nil
}

func removeCopies(staged []stagedFile) {
	for _, s := range staged {
		_ = os.RemoveAll(s.next) // a leftover does no harm
		_ = os.RemoveAll(s.backup)
	}
}

// A stagedFile has its new and old content in hidden files beside it.
type stagedFile struct{ path, next, backup string }

func stage(f file) (stagedFile, error) {
	path, err := filepath.EvalSymlinks(f.path)
	if err != nil {
		return stagedFile{}, err
	}

	info, err := os.Stat(path)
	if err != nil {
		return stagedFile{}, err
	}

	switch now, err := os.ReadFile(path); {
	case err != nil:
		return stagedFile{}, err
	case !bytes.Equal(now, f.before):
		return stagedFile{}, errChanged
	}

	hidden := filepath.Join(filepath.Dir(path), "."+filepath.Base(path))
	s := stagedFile{path: path, next: hidden + ".segue-new", backup: hidden + ".segue-old"}

	return s, errors.Join(writeFile(s.next, f.after, info.Mode()), writeFile(s.backup, f.before, info.Mode()))
}

func writeFile(path string, content []byte, mode os.FileMode) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}

	_, err = f.Write(content)

	return errors.Join(err, f.Chmod(mode), f.Sync(), f.Close())
}
