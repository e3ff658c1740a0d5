// Package failover measures, with real processes, how long calls wait after a node fails, and checks that a CPU
// limit causes no failover. Run it with "make failover" and "make throttled".
package failover
