// Package follow delivers the events of streams. The owner of a process reads its log in built-in
// turns. On any node, the followers of one stream share a feed, which fetches and encodes each event
// once. See docs/internals/streams.md.
package follow
