// Package deploycost counts the work that a deploy does for each mirrored process.
package deploycost
