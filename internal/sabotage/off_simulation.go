//go:build simulation

package sabotage

import "sync/atomic"

// The switches are global, so only one test may use them at a time.
var (
	off  atomic.Uint32
	disk atomic.Pointer[func(path string) error]
)

// Off reports whether a guard is turned off.
func Off(g Guard) bool { return Guard(off.Load()) == g }

// TurnOff turns off one guard everywhere, and all others on again.
func TurnOff(g Guard) { off.Store(uint32(g)) }

// Disk is called before each operation on a store's file. The caller treats an error as a disk failure.
func Disk(path string) error {
	if f := disk.Load(); f != nil {
		return (*f)(path)
	}

	return nil
}

// BreakDisks lets f decide what Disk returns, and when.
func BreakDisks(f func(path string) error) { disk.Store(&f) }
