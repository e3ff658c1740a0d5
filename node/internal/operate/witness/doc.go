// Package witness finds out which machine is at fault when an owner and its mirror time out on each other. Neither end can tell
// that alone, so each asks other members how they reach the suspect. See docs/internals/mirrors.md.
package witness
