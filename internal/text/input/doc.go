// Package input parses values and text files as people type and save them. Node settings,
// the CLI and the HTTP API share it, so that a spelling that works in one works in all.
//
// A parser accepts every unambiguous spelling. Its error quotes the value and shows a valid
// one; the caller adds where the value came from.
package input
