// Package waiting raises the parallelism of tests that mostly wait, for example for elections or leases.
package waiting

import (
	"flag"
	"strconv"
)

// Tests lets many tests of a package run side by side, whatever the number of
// processors. Call it in TestMain, before the tests run.
func Tests() {
	if err := flag.Set("test.parallel", strconv.Itoa(sideBySide)); err != nil {
		panic(err) // the flag exists only in test binaries
	}
}
