// Package volume measures the free space of a file system.
package volume
