//go:build linux || darwin

package deathwatch

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// maxReadable is the maximum length of the cluster name within a directory's name.
const maxReadable = 40

// DefaultDir returns the directory that a cluster's nodes share on this host if they run as
// the same user. It is under "segue-<uid>" in the temporary directory, and named after the
// cluster and keyID, so that clusters with different cookies are separate. It creates nothing.
func DefaultDir(cluster, keyID string) string { return Dir(os.TempDir(), cluster, keyID) }

// Dir is [DefaultDir] below base instead of the directory for temporary files.
func Dir(base, cluster, keyID string) string {
	readable := strings.Map(func(r rune) rune {
		if (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') || r == '-' || r == '_' {
			return r
		}

		return '_'
	}, cluster)
	sum := sha256.Sum256([]byte(cluster + "\x00" + keyID))

	return filepath.Join(base, "segue-"+strconv.Itoa(os.Getuid()),
		readable[:min(len(readable), maxReadable)]+"-"+hex.EncodeToString(sum[:6]))
}

// secureDir makes dir and its parent if they do not exist, and checks them.
func secureDir(dir string) error {
	for _, d := range [...]string{filepath.Dir(dir), dir} {
		if err := os.Mkdir(d, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}

	return checkDir(dir)
}

// checkDir rejects a directory in which other users could replace a file.
func checkDir(dir string) error {
	uid := uint32(os.Getuid())

	info, err := os.Lstat(dir)
	if err != nil {
		return err
	}

	switch owner, ok := ownerOf(info); {
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory: remove it", dir)
	case !ok || owner != uid:
		return fmt.Errorf("%s is owned by user %d, but this node runs as user %d: remove it or choose another directory", dir, owner, uid)
	case info.Mode().Perm()&0o077 != 0:
		return fmt.Errorf("%s has mode %#o and is accessible to other users: run chmod 700 %s", dir, info.Mode().Perm(), dir)
	}

	return checkParent(filepath.Dir(dir), uid)
}

// checkParent rejects a parent in which other users could replace the directory. If the parent is a symbolic link,
// the link must also belong to this user or root.
func checkParent(parent string, uid uint32) error {
	link, err := os.Lstat(parent)
	if err != nil {
		return err
	}

	target, err := os.Stat(parent)
	if err != nil {
		return err
	}

	for _, info := range [...]fs.FileInfo{link, target} {
		if owner, ok := ownerOf(info); !ok || (owner != uid && owner != 0) {
			return fmt.Errorf("%s is owned by user %d, who could replace its contents: choose another directory", parent, owner)
		}
	}

	if mode := target.Mode(); mode.Perm()&0o022 != 0 && mode&fs.ModeSticky == 0 {
		return fmt.Errorf("%s has mode %#o, so other users could replace its contents: choose another directory", parent, mode.Perm())
	}

	return nil
}

func ownerOf(info fs.FileInfo) (uid uint32, ok bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, false
	}

	return stat.Uid, true
}
