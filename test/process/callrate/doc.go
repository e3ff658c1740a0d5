// Package callrate compares the call rates of real nodes with those of the last release.
package callrate
