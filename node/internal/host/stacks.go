package host

import (
	"runtime/pprof"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// workerLabel is the profiler label by which the goroutine of a worker is found.
const workerLabel = "segue.worker"

// maxStack limits the text of a stack, in bytes.
const maxStack = 4 << 10

// Functions that show in the stack of a turn.
const (
	nodePackage = "github.com/segue-cluster/segue/node"
	turnFrame   = nodePackage + "/internal/host.(*Host).turn+"
	workFrame   = nodePackage + "/internal/host.(*workers).work+"
	inlineFrame = nodePackage + "/internal/host.(*Host).RequestInline+"
)

// turnStacks holds the stacks of the running turns.
type turnStacks struct {
	workers map[segue.Address]string // the ID of the worker that has each process
	byID    map[string]string
	inline  []string // of turns on their callers' goroutines, which have no label of their own
}

// turnStacks reads the goroutine profile. Unlike runtime.Stack, that does not stop the program
// while it visits the goroutines, and has no arguments of functions, which may be state.
func (h *Host) turnStacks() *turnStacks {
	s := &turnStacks{workers: h.work.assignments(), byID: map[string]string{}}

	var profile strings.Builder

	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a builder does not fail

	for group := range strings.SplitSeq(profile.String(), "\n\n") {
		if strings.Contains(group, inlineFrame) && strings.Contains(group, turnFrame) {
			s.inline = append(s.inline, formatStack(group))
		}

		// The label alone is not enough: goroutines that a handler starts inherit it.
		if _, label, ok := strings.Cut(group, `"`+workerLabel+`":"`); ok && strings.Contains(group, workFrame) {
			id, _, _ := strings.Cut(label, `"`)
			s.byID[id] = formatStack(group)
		}
	}

	return s
}

// of returns the stack of a process's turn, or "" if that has ended. For a turn on its caller's
// goroutine it returns all candidates.
func (s *turnStacks) of(addr segue.Address) string {
	stack := strings.Join(s.inline, "or\n")
	if id, ok := s.workers[addr]; ok {
		stack = s.byID[id]
	}

	return wire.Clip(stack, maxStack)
}

// formatStack returns the functions and lines of one entry of a goroutine profile, from the
// innermost to the handler.
func formatStack(group string) string {
	var frames []string

	for line := range strings.Lines(group) {
		if strings.Contains(line, turnFrame) {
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
