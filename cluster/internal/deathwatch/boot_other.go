//go:build !linux

package deathwatch

// BootID identifies the current boot of this machine's kernel, across all containers. It is
// empty outside Linux or without /proc, and deaths then cannot be confirmed.
func BootID() string { return "" }
