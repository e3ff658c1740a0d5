//go:build !race

package schematest

// perCheck is the number of values generated in each iteration of a property test. With package rapid's default of
// 100 iterations, that makes 1,000 for each schema version.
const perCheck = 10
