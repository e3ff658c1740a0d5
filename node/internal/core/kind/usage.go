package kind

import (
	"slices"
	"sync/atomic"
	"time"
)

// usage records how a node's code uses one handler. Only the handlers of a [Set] have it.
type usage struct {
	first, last atomic.Int64 // calls, in Unix seconds
	runs        atomic.Int32 // up to familiarRuns
	waits       atomic.Bool  // for a call
	undone      atomic.Bool
	callees     atomic.Pointer[[]*Handler]
}

func newUsage() *usage {
	u := &usage{}
	u.callees.Store(new([]*Handler))

	return u
}

// NoteCall records that this node has sent the message.
func (h *Handler) NoteCall(now time.Time) {
	if at := now.Unix(); h.usage != nil && h.usage.last.Load() != at { // a store in each call would be contended
		h.usage.first.CompareAndSwap(0, at)
		h.usage.last.Store(at)
	}
}

// NoteRead records that this node has read a stream, named as "kind.stream". The kind may be nil.
func (k *Kind) NoteRead(stream string, now time.Time) {
	if k != nil && k.reads[stream] != nil {
		k.reads[stream].Store(now.Unix())
	}
}

// InUse lists the messages that this node has sent, and the streams that it has read, in or after the second of since. A single
// burst of calls, as of a task at the node's start, does not count.
func (k *Kind) InUse(since time.Time) (names []string) {
	const burst = 2 // seconds

	for _, h := range k.Handlers {
		if last := h.usage.last.Load(); last >= since.Unix() && last-h.usage.first.Load() >= burst {
			names = append(names, h.FullName)
		}
	}

	for name, last := range k.reads {
		if last.Load() >= since.Unix() {
			names = append(names, name)
		}
	}

	return names
}

// NoteNestedCall is [Handler.NoteCallee] for a call.
func (h *Handler) NoteNestedCall(callee *Handler) {
	h.NoteCallee(callee)

	if h != nil && !h.Waits() {
		h.usage.waits.Store(true)
	}
}

// Waits reports whether the handler has called a process.
func (h *Handler) Waits() bool { return h.usage.waits.Load() }

// NoteCallee records that the handler, which may be nil, has called or sent to another.
func (h *Handler) NoteCallee(callee *Handler) {
	for h != nil && h.usage != nil {
		known := h.usage.callees.Load()
		if slices.Contains(*known, callee) || h.usage.callees.CompareAndSwap(known, new(append(slices.Clip(*known), callee))) {
			return
		}
	}
}

// NoteUndo records that an error has undone the effects of a turn, and reports whether that is the first time.
func (h *Handler) NoteUndo() bool { return !h.usage.undone.Swap(true) }

// familiarRuns is the number of runs after which the callees of a handler count as known.
const familiarRuns = 50

// NoteRun counts a run of the handler.
func (h *Handler) NoteRun() {
	if !h.Familiar() {
		h.usage.runs.Add(1)
	}
}

// Familiar reports whether the handler has run often enough to have shown its callees.
func (h *Handler) Familiar() bool { return h.usage.runs.Load() >= familiarRuns }

// Reaches reports whether the handler has called or sent to one that matches, directly or through others.
func (h *Handler) Reaches(matches func(*Handler) bool) bool {
	for seen, i := []*Handler{h}, 0; i < len(seen); i++ {
		for _, callee := range *seen[i].usage.callees.Load() {
			if matches(callee) {
				return true
			}

			if !slices.Contains(seen, callee) {
				seen = append(seen, callee)
			}
		}
	}

	return false
}
