// Package rights says what the nodes of a release may do: hold state, vote, run handlers, answer clients and turn ready.
//
// The answer depends on the release's standing, which the note notes.Releases records. [Read] applies the rollouts that have ended
// since, so a rollout and the record need no atomic write. All functions are pure. See docs/internals/standing.md.
package rights
