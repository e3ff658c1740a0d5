//go:build scenarios

package features_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A shape names the Go type of a message, reply or event, or what a state has beside its book.
type shape string

const (
	empty   shape = "empty"
	plain   shape = "plain"
	rich    shape = "Amount"   // plain, with a field of this name
	renamed shape = "Quantity" // likewise
)

func (s shape) hasField() bool { return s == rich || s == renamed }

// A way is how a page, a handler or a node reaches a handler or stream.
type way string

const (
	byRoute       way = "route"
	byGateway     way = "gateway"
	byVersions    way = "gateway with versions"
	byLive        way = "live call"
	byWatch       way = "live watch"
	byFollow      way = "live follow"
	byCall        way = "nested call"
	bySend        way = "sent message"
	byTimer       way = "timer"
	byOwnRoutines way = "goroutine"
)

// An id identifies a handler in both releases.
type id struct{ kind, name string }

func (i id) String() string { return i.kind + "." + i.name }

// Every release has these. Pages watch and follow only the cart.
var (
	cartAdd    = id{"cart", "add"}
	profileAdd = id{"profile", "add"}
	cartFeed   = id{"cart", "feed"} // a stream, which a release may lack
)

const addPath = "/cart/add"

// A kind has either a field or a stream beside its book, or neither.
type kind struct {
	name         string
	field, event shape // plain for no field, and empty for no stream
}

type handler struct {
	id

	alias          string // its new name
	query, timer   bool
	message, reply shape
	strict         bool     // it has node.MustUnderstand
	effects        []use    // on processes with the same key
	changed        []string // the fields of node.Changed
}

func (h *handler) currentName() string {
	if h.alias != "" {
		return h.alias
	}

	return h.name
}

// A use is one place in a release's code or page that needs a handler or stream.
type use struct {
	way    way
	target id
	path   string // of a route
	also   id     // a handler that the route calls first, if any
}

func (u use) String() string {
	return strings.Join(strings.Fields(fmt.Sprint(u.way, " ", u.path, " to ", u.target)), " ")
}

// A release describes the service. Handlers call and send only to later kinds, so their effects end.
type release struct {
	version    string
	pure       bool
	previous   *release // the source of its steps
	kinds      []*kind
	handlers   []*handler
	offers     []use // on its page
	goroutines []id
}

func (r *release) kind(name string) *kind {
	return find(r.kinds, func(k *kind) bool { return k.name == name })
}

func (r *release) handler(i id) *handler {
	return find(r.handlers, func(h *handler) bool { return h.id == i })
}

func (r *release) rank(name string) int { return slices.Index(r.kinds, r.kind(name)) }

func (r *release) route(path string) (use, bool) {
	i := slices.IndexFunc(r.offers, func(u use) bool { return u.way == byRoute && u.path == path })
	if i < 0 {
		return use{}, false
	}

	return r.offers[i], true
}

// uses returns all that the release's page and code need.
func (r *release) uses() []use {
	all := slices.Clone(r.offers)

	for _, u := range r.offers {
		if u.also != (id{}) {
			all = append(all, use{way: byRoute, target: u.also})
		}
	}

	for _, h := range r.handlers {
		all = append(all, h.effects...)
	}

	for _, target := range r.goroutines {
		all = append(all, use{way: byOwnRoutines, target: target})
	}

	return all
}

func (r *release) successor(version string) *release {
	next := &release{version: version, pure: r.pure, previous: r, offers: slices.Clone(r.offers)}

	for _, k := range r.kinds {
		next.kinds = append(next.kinds, new(*k))
	}

	for _, h := range r.handlers {
		c := *h
		c.effects = slices.Clone(h.effects)
		next.handlers = append(next.handlers, &c)
	}

	return next
}

// exceeds reports whether r has a stream, a handler, or a field of a message, reply or event that another release lacks.
func (r *release) exceeds(other *release) bool {
	own, others := r.kind(cartFeed.kind).event, other.kind(cartFeed.kind).event

	return gains(others, own) || slices.ContainsFunc(r.handlers, func(h *handler) bool { return h.exceeds(other.handler(h.id)) })
}

func (h *handler) exceeds(other *handler) bool {
	return other == nil || gains(other.message, h.message) || gains(other.reply, h.reply)
}

func gains(from, to shape) bool {
	return (from == empty && to != empty) || (!from.hasField() && to.hasField())
}

// drops reports whether r lacks a handler or stream that its predecessor uses in one of the ways, or in any if none is given.
func (r *release) drops(ways ...way) bool {
	return slices.ContainsFunc(r.previous.uses(), func(u use) bool {
		gone := r.handler(u.target) == nil
		if u.way == byFollow {
			gone = r.kind(u.target.kind).event == empty
		}

		return gone && (len(ways) == 0 || slices.Contains(ways, u.way))
	})
}

// outgrows reports whether a handler or goroutine of r can need something that another release lacks.
func (r *release) outgrows(other *release) bool {
	return slices.ContainsFunc(r.uses(), func(u use) bool {
		return slices.Contains([]way{byCall, bySend, byOwnRoutines}, u.way) && r.handler(u.target).exceeds(other.handler(u.target))
	})
}

// drawBase returns the first release.
func drawBase(r *rand.Rand) *release {
	base := &release{version: oldVersion, pure: chance(r, 75), kinds: []*kind{
		{name: "cart", field: plain, event: pick(r, empty, plain, rich)},
		{name: "profile", field: pick(r, plain, rich), event: empty},
		{name: "archive", field: plain, event: empty},
	}}
	e := &editor{Rand: r, release: base}

	e.declare(cartAdd)
	e.declare(profileAdd)
	e.declare(id{"profile", "unused"})
	e.offers = append(e.offers, use{way: byRoute, target: cartAdd, path: addPath})
	e.offer(e.handler(cartAdd))
	e.offer(e.handler(profileAdd))
	e.offer(e.declare(id{"cart", "clear"}))
	e.offer(e.declareQuery(id{"cart", "total"}))
	e.reach(e.declare(id{"archive", "put"}))

	if base.kind(cartFeed.kind).event != empty {
		e.offers = append(e.offers, use{way: byFollow, target: cartFeed})
	}

	if chance(r, 50) {
		e.addTimer()
	}

	return base
}
