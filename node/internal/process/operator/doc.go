// Package operator implements the commands that an operator runs on one process: describe, repair, back
// up and restore. Each is a [host.Command], and so is ordered, mirrored and stored like any other turn.
// Packages api and backup send them.
package operator
