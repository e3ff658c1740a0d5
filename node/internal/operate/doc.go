// Package operate is the top subsystem of a node: whatever needs several of the others at once. It owns the backend of
// the admin API, backups, rewrites, health checks and gauges, the data plane's connection to the Raft log, and the drain
// at a stop.
//
// It may use every other subsystem, and sets the callbacks through which they reach it. Only package node imports it.
package operate
