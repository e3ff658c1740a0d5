// Package slowsync delays every fsync and fdatasync of a real process, as a throttled volume does. It needs Linux 5.7,
// but no privileges.
//
// A test creates a [Disk] and starts the process with [Disk.Env]. The process calls Install before it opens its files.
package slowsync

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// variable names the file that holds the current delay.
const variable = "SLOWSYNC_FILE"

// A Disk controls the syncs of the processes that were started with its [Disk.Env].
type Disk struct {
	tb   testing.TB
	file string
}

// New returns a Disk without a delay.
func New(tb testing.TB) Disk {
	tb.Helper()

	return Disk{tb: tb, file: filepath.Join(tb.TempDir(), "delay")}
}

// Env returns the environment entry that puts a process on this disk.
func (d Disk) Env() string { return variable + "=" + d.file }

// SetDelay sets the time that is added to each sync, including those in progress.
func (d Disk) SetDelay(delay time.Duration) {
	d.tb.Helper()

	err := os.WriteFile(d.file+".next", []byte(delay.String()), 0o600)
	if err == nil {
		err = os.Rename(d.file+".next", d.file)
	}

	if err != nil {
		d.tb.Errorf("set the delay of syncs: %v", err)
	}
}
