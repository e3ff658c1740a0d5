package deathwatch

import "crypto/sha256"

// BootHash returns the first 8 bytes of the SHA-256 of a boot ID, or zero for an empty ID. Peers compare it to
// learn whether they run on the same machine.
func BootHash(bootID string) (hash [8]byte) {
	if bootID != "" {
		sum := sha256.Sum256([]byte(bootID))
		copy(hash[:], sum[:])
	}

	return hash
}
