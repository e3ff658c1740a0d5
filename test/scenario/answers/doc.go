// Package answers tests the comparison of behavior between releases, and its gate, in simulated time.
package answers
