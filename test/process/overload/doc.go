// Package overload floods real nodes under limits of memory and CPU, with slow disks and distant peers. It checks that
// none is killed or suspended, and that no write is lost.
package overload
