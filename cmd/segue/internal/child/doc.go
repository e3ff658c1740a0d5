// Package child runs child processes for the segue command and is not meant to be imported by services. The
// children end when this program does, even if it is killed.
package child
