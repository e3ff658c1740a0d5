// Package memorycap sends large requests to a real node with the memory of the Helm chart.
package memorycap
