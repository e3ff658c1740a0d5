// Package api implements the backend of the admin API and the dashboard. Reads come from the local
// ownership table; most writes become Raft commands.
package api
