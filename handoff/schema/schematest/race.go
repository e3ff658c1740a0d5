//go:build race

package schematest

// perCheck is the number of values generated in each iteration of a property test. It is low under the race
// detector, which makes the checks ten times slower and has nothing to find in pure functions.
const perCheck = 1
