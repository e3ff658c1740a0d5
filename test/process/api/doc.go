// Package api holds the checks of the supported Go API.
//
// The default test compares the source with docs/reference/api.txt, and rewrites that file with -update ("make docs").
// With the tag e2e, another test checks the examples and the manual of the previous release against this source ("make api").
package api
