package render

import "strings"

// color reports whether colors are wanted on stdout.
func (p *Printer) color() bool {
	return p.OutTTY && !p.NoColor && p.Getenv("NO_COLOR") == "" && p.Getenv("TERM") != "dumb"
}

// The colors.
const (
	green  = "\x1b[32m"
	yellow = "\x1b[33m"
	red    = "\x1b[31m"
	reset  = "\x1b[0m"
)

// PaintWord colors a state: green if healthy, yellow if in transition, red if it needs an
// operator.
func PaintWord(s string) string {
	switch strings.ToLower(s) {
	case "alive", "owned", "completed", "healthy", "ready", "pass", "passed", "pass-through", "convert", "runs", "reached":
		return green + s + reset
	case "suspect", "leaving", "opening", "moving", "held", "degraded", "forming", "progressing", "paused", "gating",
		"baking", "finalizing", "aborting", "rolling_back", "rolled_back", "incomplete", "no data", "park", "partial":
		return yellow + s + reset
	case "fail", "failed", "fenced", "lost", "unowned", "waiting", "unavailable", "refused",
		"not ready", "one-way", "restart", "drop", "too-old", "diverged", "over", "missed",
		"panicked", "hung", "slow", "panic", "unexpected", "differs":
		return red + s + reset
	}

	return s
}

// Word applies [PaintWord] if colors are enabled.
func (p *Printer) Word(s string) string {
	if p.color() {
		return PaintWord(s)
	}

	return s
}

// PaintMemberState colors the state of a member.
func PaintMemberState(s string) string {
	switch s {
	case "ok":
		return green + s + reset
	case "joining", "leaving", "draining", "suspect":
		return yellow + s + reset
	}

	return red + s + reset
}
