// Package memorycap sends large requests to a real node and checks that it stays within the memory limit that the
// Helm chart sets.
package memorycap
