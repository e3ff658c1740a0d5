// Package slowness measures a node's scheduler, disk and links, and learns which parts of the cluster are slow.
//
// Each node sends its reading to a few neighbors and to the leader, and times those requests. The leader answers with the
// findings of package outlier. Without such an answer, a node judges the readings that it has itself.
// Findings are only reported: no decision of the cluster depends on them.
package slowness
