//go:build !simulation

package sabotage

// Off reports whether a test has turned off a safety check. In this build it is always false.
func Off(Guard) bool { return false }

// Disk is called before each operation on a store's file, to inject disk errors. In this build it returns nil.
func Disk(string) error { return nil }
