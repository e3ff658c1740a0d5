//go:build !race

package schematest

// perCheck is the number of values drawn in each rapid check. With the default -rapid.checks, that makes 1,000 per
// version.
const perCheck = 10
