//go:build scenarios

package features_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// An editor changes a release as its author would, with the declarations that a changed answer needs.
type editor struct {
	*rand.Rand
	*release
}

// An edit describes what it did, or returns "" if it does not apply.
type edit func(*editor) string

var edits = []edit{
	(*editor).addRoute, (*editor).removeRoute, (*editor).renameRoute,
	(*editor).addHandler, (*editor).addHandler, (*editor).addQuery, (*editor).removeHandler, (*editor).renameHandler,
	(*editor).addKind, (*editor).removeKind,
	(*editor).editState, (*editor).editMessage, (*editor).editMessage, (*editor).editReply, (*editor).editReply, (*editor).editEvent,
	(*editor).addTimer, (*editor).toggleStream, (*editor).addEffect, (*editor).removeEffect, (*editor).addGoroutine,
}

// drawNext returns the second release, and its edits.
func drawNext(r *rand.Rand, base *release) (next *release, done []string) {
	e := &editor{Rand: r, release: base.successor(newVersion)}

	for count := 1 + r.IntN(4); len(done) < count; {
		if text := pick(r, edits...)(e); text != "" {
			done = append(done, text)
		}
	}

	return e.release, done
}

func (e *editor) fresh(prefix string) string {
	return fmt.Sprintf("%s%04x", prefix, e.IntN(1<<16))
}

func (e *editor) declare(i id) *handler {
	h := &handler{id: i, message: pick(e.Rand, empty, plain, plain, rich), reply: pick(e.Rand, empty, plain, plain, rich)}
	e.handlers = append(e.handlers, h)

	return h
}

func (e *editor) declareQuery(i id) *handler {
	h := &handler{id: i, query: true, message: empty, reply: pick(e.Rand, plain, rich)}
	e.handlers = append(e.handlers, h)

	return h
}

// choose returns a random handler that meets a condition, or nil.
func (e *editor) choose(ok func(*handler) bool) *handler {
	return find(shuffled(e.Rand, e.handlers), ok)
}

// former returns a handler as the previous release has it, or nil.
func (e *editor) former(h *handler) *handler {
	if e.previous == nil {
		return nil
	}

	return e.previous.handler(h.id)
}

// offer puts a handler on the page, in two ways.
func (e *editor) offer(h *handler) string {
	ways := []way{byRoute, byRoute, byGateway, byVersions, byLive}
	if h.query {
		ways = append(ways, byWatch, byWatch)
	}

	ways = shuffled(e.Rand, ways)[:2]

	for _, w := range ways {
		u := use{way: w, target: h.id}
		if w == byRoute {
			u.path = e.fresh("/" + h.kind + "/")
		}

		e.offers = append(e.offers, u)
	}

	return fmt.Sprintf("offered by %s and %s", ways[0], ways[1])
}

// reach gives a handler a caller: the page, an existing route, or another handler.
func (e *editor) reach(h *handler) string {
	source := e.sourceFor(h)

	switch n := e.IntN(6); {
	case n < 3 && source != nil:
		return e.connect(source, pick(e.Rand, byCall, bySend), h)
	case n == 3 && e.offers[0].also == id{}:
		e.offers[0].also = h.id

		return "called by the route " + addPath
	}

	return e.offer(h)
}

// sourceFor returns a handler in use that may call or send to a target, or nil.
func (e *editor) sourceFor(target *handler) *handler {
	return e.choose(func(h *handler) bool {
		return !h.query && (h.kind == cartAdd.kind || h.kind == profileAdd.kind) && e.rank(h.kind) < e.rank(target.kind) &&
			slices.ContainsFunc(e.uses(), func(u use) bool { return u.target == h.id })
	})
}

func (e *editor) connect(source *handler, w way, target *handler) string {
	source.effects = append(source.effects, use{way: w, target: target.id})

	if e.former(target) != nil {
		source.declareChanged(w)
	}

	return fmt.Sprintf("with a %s from %v", w, source.id)
}

func (h *handler) declareChanged(w way) {
	field := "sends"
	if w == byTimer {
		field = "timers"
	}

	// The gate does not compare a handler that makes a call.
	if w != byCall && !slices.Contains(h.changed, field) {
		h.changed = append(h.changed, field)
	}
}

func (e *editor) addRoute() string {
	h := e.choose(func(h *handler) bool { return !h.timer })
	u := use{way: byRoute, target: h.id, path: e.fresh("/" + h.kind + "/")}
	e.offers = append(e.offers, u)

	return fmt.Sprint("add the ", u)
}

// chooseRoute returns the index of an offer that may go, or -1.
func (e *editor) chooseRoute() int {
	for _, i := range e.Perm(len(e.offers)) {
		if u := e.offers[i]; u.way == byRoute && u.path != addPath {
			return i
		}
	}

	return -1
}

func (e *editor) removeRoute() string {
	i := e.chooseRoute()
	if i < 0 {
		return ""
	}

	text := fmt.Sprint("remove the ", e.offers[i])
	e.offers = slices.Delete(e.offers, i, i+1)

	return text
}

func (e *editor) renameRoute() string {
	i := e.chooseRoute()
	if i < 0 {
		return ""
	}

	e.offers[i].path += "-renamed"

	return fmt.Sprint("rename to the ", e.offers[i])
}

func (e *editor) addHandler() string {
	h := e.declare(id{pick(e.Rand, e.kinds...).name, e.fresh("write")})

	return fmt.Sprintf("add the handler %v, %s", h.id, e.reach(h))
}

func (e *editor) addQuery() string {
	h := e.declareQuery(id{cartAdd.kind, e.fresh("read")})

	return fmt.Sprintf("add the query %v, %s", h.id, e.offer(h))
}

// remove deletes a handler with all its uses.
func (e *editor) remove(gone id) {
	needs := func(u use) bool { return u.target == gone }

	e.handlers = slices.DeleteFunc(e.handlers, func(h *handler) bool { return h.id == gone })
	e.goroutines = slices.DeleteFunc(e.goroutines, func(i id) bool { return i == gone })
	e.offers = slices.DeleteFunc(e.offers, needs)

	if e.offers[0].also == gone {
		e.offers[0].also = id{}
	}

	for _, h := range e.handlers {
		for _, u := range h.effects {
			if needs(u) {
				h.declareChanged(u.way)
			}
		}

		h.effects = slices.DeleteFunc(h.effects, needs)
	}
}

func (e *editor) removeHandler() string {
	h := e.choose(func(h *handler) bool { return e.former(h) != nil && h.id != cartAdd && h.id != profileAdd })
	if h == nil {
		return ""
	}

	e.remove(h.id)

	return fmt.Sprint("remove the handler ", h.id)
}

func (e *editor) renameHandler() string {
	h := e.choose(func(h *handler) bool { return e.former(h) != nil && h.alias == "" })
	if h == nil {
		return ""
	}

	h.alias = e.fresh(h.name)

	return fmt.Sprintf("rename the handler %v to %s", h.id, h.alias)
}

func (e *editor) addKind() string {
	k := &kind{name: e.fresh("tally"), field: plain, event: empty}
	e.kinds = append(e.kinds, k)

	return fmt.Sprintf("add the kind %s, %s", k.name, e.reach(e.declare(id{k.name, "hit"})))
}

func (e *editor) removeKind() string {
	k := e.kind("archive")
	if k == nil {
		return ""
	}

	for _, h := range slices.Clone(e.handlers) {
		if h.kind == k.name {
			e.remove(h.id)
		}
	}

	e.kinds = slices.DeleteFunc(e.kinds, func(other *kind) bool { return other == k })

	return "remove the kind " + k.name
}

// editField adds a field to a type, or else removes or renames it.
func (e *editor) editField(s *shape, owner string) string {
	from := *s

	*s = rich
	if from.hasField() {
		*s = pick(e.Rand, plain, renamed)
	}

	return fmt.Sprintf("change %s from %s to %s", owner, from, *s)
}

func (e *editor) editState() string {
	k := e.kind(profileAdd.kind)
	if k.field != e.previous.kind(k.name).field {
		return ""
	}

	return e.editField(&k.field, "the state of "+k.name)
}

func (e *editor) editEvent() string {
	k := e.kind(cartFeed.kind)
	if k.event == empty || k.event != e.previous.kind(k.name).event {
		return ""
	}

	return e.editField(&k.event, "the event")
}

func (e *editor) editMessage() string {
	h := e.choose(func(h *handler) bool { return !h.query && e.former(h) != nil && e.former(h).message == h.message })
	if h == nil {
		return ""
	}

	from := h.message
	text := e.editField(&h.message, fmt.Sprint("the message of ", h.id))

	if h.message == plain {
		h.changed = append(h.changed, "state.Book.Entries[].Amount")
	}

	if from == plain && chance(e.Rand, 50) {
		h.strict = true
		text += ", with MustUnderstand"
	}

	return text
}

func (e *editor) editReply() string {
	h := e.choose(func(h *handler) bool { return e.former(h) != nil && e.former(h).reply == h.reply })
	if h == nil {
		return ""
	}

	return e.editField(&h.reply, fmt.Sprint("the reply of ", h.id))
}

func (e *editor) addTimer() string {
	source := e.handler(pick(e.Rand, cartAdd, profileAdd))
	h := e.declare(id{source.kind, e.fresh("remind")})
	h.timer = true

	return fmt.Sprintf("add the handler %v, %s", h.id, e.connect(source, byTimer, h))
}

func (e *editor) toggleStream() string {
	k := e.kind(cartFeed.kind)
	if k.event != e.previous.kind(k.name).event {
		return ""
	}

	if k.event == empty {
		k.event = plain
		e.offers = append(e.offers, use{way: byFollow, target: cartFeed})

		return "add the stream"
	}

	k.event = empty
	e.offers = slices.DeleteFunc(e.offers, func(u use) bool { return u.way == byFollow })

	return "remove the stream"
}

func (e *editor) addEffect() string {
	h := e.choose(func(h *handler) bool { return !h.query && !h.timer && e.sourceFor(h) != nil })

	return fmt.Sprintf("reach %v %s", h.id, e.connect(e.sourceFor(h), pick(e.Rand, byCall, bySend), h))
}

func (e *editor) removeEffect() string {
	h := e.choose(func(h *handler) bool { return len(h.effects) > 0 })
	if h == nil {
		return ""
	}

	u := h.effects[0]
	h.effects = h.effects[1:]
	h.declareChanged(u.way)

	return fmt.Sprintf("remove from %v the %v", h.id, u)
}

func (e *editor) addGoroutine() string {
	h := e.declare(id{pick(e.Rand, e.kinds...).name, e.fresh("sweep")})
	e.goroutines = append(e.goroutines, h.id)

	return fmt.Sprintf("add the handler %v, called by a goroutine", h.id)
}
