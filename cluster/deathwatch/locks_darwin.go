package deathwatch

// localLocks accepts every file system, because Certify never confirms a death without a boot ID.
func localLocks(int) error { return nil }
