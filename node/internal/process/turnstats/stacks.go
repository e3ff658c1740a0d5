package turnstats

import (
	"runtime/pprof"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// maxStack limits the text of a stack, in bytes.
const maxStack = 4 << 10

// nodePackage begins the names of the functions between the host and a handler.
const nodePackage = "github.com/segue-cluster/segue/node"

// turnStacks holds the stacks of the running turns.
type turnStacks struct {
	workers map[segue.Address]string // the ID of the worker that has each process
	byID    map[string]string
	inline  []string // stacks of turns on their callers' goroutines, which lack a worker's pprof label
}

// turnStacks reads the goroutine profile. Unlike runtime.Stack, the profile does not stop the program while it
// visits the goroutines, and omits function arguments, which could reveal process state.
func (s *Stats) turnStacks() *turnStacks {
	t := &turnStacks{workers: s.host.Workers(), byID: map[string]string{}}

	var profile strings.Builder

	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a builder does not fail

	for group := range strings.SplitSeq(profile.String(), "\n\n") {
		if strings.Contains(group, host.InlineFrame) && strings.Contains(group, host.TurnFrame) {
			t.inline = append(t.inline, formatStack(group))
		}

		// The label alone is not enough: goroutines that a handler starts inherit it.
		if _, label, ok := strings.Cut(group, `"`+host.WorkerLabel+`":"`); ok && strings.Contains(group, host.WorkerFrame) {
			id, _, _ := strings.Cut(label, `"`)
			t.byID[id] = formatStack(group)
		}
	}

	return t
}

// of returns the stack of a process's turn, or "" if the turn has ended. A turn on its caller's goroutine cannot
// be identified, so for it the result has the stacks of all such turns.
func (t *turnStacks) of(addr segue.Address) string {
	stack := strings.Join(t.inline, "or\n")
	if id, ok := t.workers[addr]; ok {
		stack = t.byID[id]
	}

	return wire.Clip(stack, maxStack)
}

// formatStack returns the functions and lines of one entry of a goroutine profile, from the
// innermost to the handler.
func formatStack(group string) string {
	var frames []string

	for line := range strings.Lines(group) {
		if strings.Contains(line, host.TurnFrame) {
			break
		}

		// A frame has the columns "#", address, function+offset and file:line.
		if columns := strings.FieldsFunc(line, func(r rune) bool { return r == '\t' }); len(columns) == 4 {
			function, _, _ := strings.Cut(columns[2], "+0x")
			frames = append(frames, function+"\n    "+columns[3])
		}
	}

	for i, frame := range slices.Backward(frames) {
		if !strings.HasPrefix(frame, nodePackage+".") && !strings.HasPrefix(frame, nodePackage+"/internal/") {
			return strings.Join(frames[:i+1], "")
		}
	}

	return strings.Join(frames, "")
}
