//go:build !race

package waiting

const sideBySide = 12
