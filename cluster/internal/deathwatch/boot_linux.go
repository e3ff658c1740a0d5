package deathwatch

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
)

const bootIDFile = "/proc/sys/kernel/random/boot_id"

// BootID identifies the current boot of this machine's kernel, across all containers. It is
// empty outside Linux or without /proc, and deaths then cannot be confirmed.
func BootID() string { return bootID() }

// bootID is cached, because it cannot change while the process runs.
var bootID = sync.OnceValue(func() string {
	b, err := os.ReadFile(bootIDFile)

	id := strings.TrimSpace(string(b))
	if err != nil || len(id) != len("xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx") {
		return ""
	}

	return id
})

// localLocks rejects file systems that are not known to keep a lock for as long as its holder lives. A network
// file system can lose it earlier.
func localLocks(fd int) error {
	var st syscall.Statfs_t
	if err := syscall.Fstatfs(fd, &st); err != nil {
		return fmt.Errorf("get the file system type: %w", err)
	}

	switch uint32(st.Type) {
	case 0x01021994, // tmpfs
		0x858458f6, // ramfs
		0xef53,     // ext2, ext3, ext4
		0x58465342, // xfs
		0x9123683e, // btrfs
		0xca451a4e, // bcachefs
		0xf2f52010, // f2fs
		0x2fc12fc1, // zfs
		overlayFS:
		return nil
	}

	return fmt.Errorf("file system type %#x is not known to support locks: %w", uint32(st.Type), errors.ErrUnsupported)
}
