package deathwatch

// localLocks accepts every file system. Unreliable locks do no harm on macOS, where [BootID] is empty and
// [Certify] therefore never confirms a death.
func localLocks(int) error { return nil }
