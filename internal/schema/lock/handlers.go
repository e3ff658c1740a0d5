package lock

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/stateprobe"
)

// A handler is the lock's entry for a handler, which may have no schema. At most one of its releases is set, and only if
// that is the last one frozen.
type handler struct {
	name           string // kind.handler
	added, removed string
}

// parseHandler parses the text after [stateprobe.HandlerLine].
func (f *File) parseHandler(text string) {
	var (
		h             handler
		verb, release string
	)

	// In a lock of Segue 0.6.0 or earlier such a line is a comment, so a malformed one stays a comment.
	if n, _ := fmt.Sscanf(text, "%q %s in %s", &h.name, &verb, &release); n == 0 {
		return
	}

	switch verb {
	case "added":
		h.added = release
	case "removed":
		h.removed = release
	}

	f.handlers = append(f.handlers, h)
}

func (h handler) String() string {
	line := fmt.Sprintf("%s%q", stateprobe.HandlerLine, h.name)

	switch {
	case h.added != "":
		return line + " added in " + h.added
	case h.removed != "":
		return line + " removed in " + h.removed
	}

	return line
}

// freezeHandlers returns the entries for a release: its own handlers, and those that it has removed.
func (f *File) freezeHandlers(r Release) (list []handler) {
	own, known := map[string]bool{}, false

	for _, s := range r.Schemas {
		if state, ok := s.(stateprobe.Handled); ok {
			known = true

			for _, name := range state.Handlers() {
				own[s.Name()+"."+name] = true
			}
		}
	}

	if !known {
		return nil
	}

	before := f.handlersBefore(r, own)

	for _, name := range slices.Sorted(maps.Keys(own)) {
		h := handler{name: name}
		if !before[name] {
			h.added = r.Number
		}

		list = append(list, h)
	}

	for _, name := range slices.Sorted(maps.Keys(before)) {
		if !own[name] {
			list = append(list, handler{name: name, removed: r.Number})
		}
	}

	return list
}

// handlersBefore returns the handlers of the release before r, whose own handlers are given.
func (f *File) handlersBefore(r Release, own map[string]bool) map[string]bool {
	before := map[string]bool{}

	for _, h := range f.handlers {
		if h.added != r.Number && (h.removed == "" || h.removed == r.Number) {
			before[h.name] = true
		}
	}

	if len(f.handlers) > 0 {
		return before
	}

	// A lock of Segue 0.6.0 or earlier lists only schemas. A handler without any is assumed to be as old as its kind.
	shipped := func(name string) bool {
		k := f.kind(name)

		return k != nil && !k.gone() && len(k.shipped(r.Number)) > 0
	}
	defined := func(name string) bool {
		return slices.ContainsFunc(r.Schemas, func(s schema.Schema) bool { return s.Name() == name })
	}

	for name := range own {
		if state, _, _ := strings.Cut(name, "."); shipped(state) && !defined(name) && !defined(name+".reply") {
			before[name] = true
		}
	}

	for _, k := range f.Kinds {
		parts := strings.Split(k.Name, ".")
		if len(parts) == 1 || !shipped(k.Name) {
			continue
		}

		// A schema that remains without a handler belongs to a stream or an encoded value.
		if name := parts[0] + "." + parts[1]; own[name] || !defined(k.Name) {
			before[name] = true
		}
	}

	return before
}

// Warning returns a sentence if the last frozen release both adds something and removes a handler, and otherwise "".
// No order of moving shards and clients is safe for such a release while that handler is still called.
func (f *File) Warning() string {
	var (
		removed []string
		release string
	)

	for _, h := range f.handlers {
		if h.removed != "" {
			removed, release = append(removed, h.name), h.removed
		}
	}

	if len(removed) == 0 {
		return ""
	}

	added := f.addition(release)
	if added == "" {
		return ""
	}

	return fmt.Sprintf("release %s adds %s and removes %s, so its rollout is refused if a removed handler is still called: "+
		"keep the handler for one more release, or declare node.RenamedFrom if it was renamed", release, added, strings.Join(removed, ", "))
}

// addition describes one kind, handler, stream or field of a message or reply that a release adds. It returns "" if there
// is none.
func (f *File) addition(release string) string {
	if i := slices.IndexFunc(f.handlers, func(h handler) bool { return h.added == release }); i >= 0 {
		return f.handlers[i].name
	}

	for _, k := range f.Kinds {
		for i, v := range k.Versions {
			switch {
			case v.Since != release:
			case i == 0:
				return k.Name
			case strings.Contains(k.Name, ".") &&
				slices.ContainsFunc(v.Step.Ops, func(op schema.OpDoc) bool { return op.Loss.In(schema.Down) }):
				return "a field to " + k.Name
			}
		}
	}

	return ""
}
