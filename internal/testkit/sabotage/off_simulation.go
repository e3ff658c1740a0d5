//go:build simulation

package sabotage

import "sync/atomic"

// The switches are global, so only one test may use them at a time.
var (
	off  atomic.Uint32
	disk atomic.Pointer[func(path string) error]
)

// Off reports whether the safety check g is turned off.
func Off(g Guard) bool { return Guard(off.Load()) == g }

// TurnOff disables the safety check g on all nodes of this program, and enables all other checks.
func TurnOff(g Guard) { off.Store(uint32(g)) }

// Disk is called before each operation on a store's file. The caller treats an error as a disk failure.
func Disk(path string) error {
	if f := disk.Load(); f != nil {
		return (*f)(path)
	}

	return nil
}

// BreakDisks makes [Disk] call f, which can return an error or block to simulate a failing or slow disk.
func BreakDisks(f func(path string) error) { disk.Store(&f) }
