// Package callrate compares the call rates of real nodes with those of the previous release.
package callrate
