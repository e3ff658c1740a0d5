// Package slowdisk measures real nodes whose syncs take seconds. It contains only a benchmark, behind the tag e2e.
package slowdisk
