//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
)

// An entry records one operation. Handlers are not idempotent, so a repetition shows in Count.
type entry struct {
	Count   int
	Version int // each conversion step adjusts it, so a skipped or repeated step shows
}

// Both kinds of account have the same handlers. They differ in the container of their entries.
type (
	plainAccount struct {
		Size    int // number of entries
		Mark    int // serial of the release that cannot convert the account
		Entries map[string]entry
		Pages   []string // none, or pagesOf(Size)
	}
	sectionedAccount struct {
		Size    int
		Mark    int
		Entries section.Map[string, entry]
	}
)

type account interface {
	head() (size, mark *int)
	all() map[string]entry
	set(id string, e entry)
}

func (a *plainAccount) head() (size, mark *int) { return &a.Size, &a.Mark }
func (a *plainAccount) all() map[string]entry   { return maps.Clone(a.Entries) }

func (a *plainAccount) set(id string, e entry) {
	if a.Entries == nil {
		a.Entries = map[string]entry{}
	}

	a.Entries[id] = e
}

// pagesOf returns about 7 KiB of text. Each further entry changes the length of one page.
func pagesOf(size int) []string {
	pages := make([]string, 50)
	for i := range pages {
		writes := (size + i*7%len(pages)) / len(pages)
		pages[i] = strings.Repeat(fmt.Sprintf("page %d, write %d; ", i, writes), 6+writes%3)
	}

	return pages
}

func (a *sectionedAccount) head() (size, mark *int) { return &a.Size, &a.Mark }
func (a *sectionedAccount) all() map[string]entry   { return maps.Collect(a.Entries.All()) }
func (a *sectionedAccount) set(id string, e entry)  { a.Entries.Set(id, e) }

type (
	// A post adds an entry. With To, the account also has the entry ID+echoSuffix added there:
	// by a message, or after Delay by a timer that sends the message.
	post struct {
		ID    string
		To    string
		Delay time.Duration
		Down  outage
	}
	forward   post
	markFor   struct{ Serial int }
	panicNow  struct{}
	readAll   struct{}
	statement struct {
		Counts map[string]int
		Flaw   string // an inconsistency within the state
	}
)

const echoSuffix = "-echo"

// steps returns the conversions of accounts up to the release's version.
func steps(r release) []schema.Part {
	var parts []schema.Part

	for from := max(r.oldest, 1); from < r.version; from++ {
		up := func(mark int) (int, error) {
			if r.faulty && from == r.version-1 && mark == r.serial {
				return 0, errors.New("this release cannot convert the account")
			}

			return mark, nil
		}

		parts = append(parts, schema.Lens(schema.Version(from), "Entries carry their version.",
			schema.Convert("Mark", up, add(0)), schema.EachValue("Entries", schema.Convert("Version", add(1), add(-1)))))
	}

	return parts
}

func add(d int) func(int) (int, error) { return func(v int) (int, error) { return v + d, nil } }

func accountKind[S any, P interface {
	*S
	account
}](w *world, name string, r *run, patches bool, options ...node.KindOption) node.Kind {
	e := w.Evolution
	version := r.release.version
	relay := e.relay(r.release)
	options = append(evolvingHandlers[S](e, r.release), options...)

	return node.NewKind(schema.MustDefine[S](name, schema.Version(version), steps(r.release)...), append(options,
		node.On("post", func(t *node.Turn, s *S, m post) (struct{}, error) {
			if t.Token() != (segue.Token{}) { // not a copy
				w.requireRight(r, "a handler")
			}

			w.consult(t, r)
			w.compute(r)

			if m.To == "" { // only an echo has an outage then
				if err := downUntil(t, m.Down.Echo); err != nil {
					return struct{}{}, err
				}
			}

			size, _ := P(s).head()
			if err := w.misbehave(r.release.flaw, t, m.ID, size); err != nil {
				return struct{}{}, err
			}

			*size++

			P(s).set(m.ID, entry{Count: P(s).all()[m.ID].Count + 1, Version: version})

			if plain, ok := any(s).(*plainAccount); ok && patches {
				plain.Pages = pagesOf(*size)
			}

			switch {
			case m.To == "":
				return struct{}{}, nil
			case m.Delay > 0:
				return struct{}{}, t.After(m.ID, m.Delay, forward(m))
			}

			return struct{}{}, relay(t, m)
		}, e.declared(r.release)...),
		node.On("mark", func(_ *node.Turn, s *S, m markFor) (struct{}, error) {
			_, mark := P(s).head()
			*mark = m.Serial

			return struct{}{}, nil
		}),
		node.On("dawdle", func(_ *node.Turn, _ *S, m dawdle) (struct{}, error) {
			time.Sleep(m.For)

			return struct{}{}, nil
		}),
		node.On("panic", func(_ *node.Turn, s *S, _ panicNow) (struct{}, error) {
			size, _ := P(s).head()
			*size += halfChange

			panic("as requested")
		}),
		node.Query("read", func(_ *node.Turn, s *S, _ readAll) (statement, error) { return describe(P(s), version), nil }),
	)...)
}

func describe(a account, version int) statement {
	s, total := statement{Counts: map[string]int{}}, 0

	for id, e := range a.all() {
		s.Counts[id] = e.Count
		total += e.Count

		if e.Version != version {
			s.Flaw = fmt.Sprintf("entry %s has version %d in a state of version %d", id, e.Version, version)
		}
	}

	if size, _ := a.head(); *size != total {
		s.Flaw = fmt.Sprintf("it has %d of its %d entries", total, *size)
	}

	if plain, ok := a.(*plainAccount); ok && plain.Pages != nil && !slices.Equal(plain.Pages, pagesOf(plain.Size)) {
		s.Flaw = fmt.Sprintf("its pages are not those of %d entries", plain.Size)
	}

	return s
}

type mapValue struct{ Serial int }

var registerMap = seguemap.MustDefine[mapValue]("register", 1)

// kinds returns the service as one run of a node has it.
func (w *world) kinds(r *run) []node.Kind {
	mirrors := w.mirrorOption()

	common := []node.KindOption{mirrors}
	if w.Retries {
		common = append(common, node.DefaultRetry(accountRetry))
	}

	if w.FewLanes {
		common = append(common, fewLanes)
	}

	plain := slices.Clone(common)
	if w.Hooks {
		plain = append(plain, w.activationHook(r))
	}

	return append([]node.Kind{
		accountKind[plainAccount](w, "plain", r, w.Patches, plain...), accountKind[sectionedAccount](w, "sectioned", r, false, common...),
		registerMap.Kind(mirrors), w.carts.kind(mirrors),
	}, w.channelKinds(r, mirrors)...)
}

// activationHook checks that activations and deactivations alternate, and crashes the node for
// the world's deadly key.
func (w *world) activationHook(r *run) node.KindOption {
	var active sync.Map

	return node.OnActivate(func(_ context.Context, key string, _ *plainAccount) (func(node.Reason), error) {
		if _, twice := active.LoadOrStore(key, true); twice && !r.killed.Load() {
			w.violatef("hook", "plain/%s was activated twice on %s", key, r.name)
		}

		r.activations.add(key)
		w.requireRight(r, "an activation hook")
		w.compute(r)

		if key == deadlyKey && w.deadly.Load() {
			r.crashing.Store(true)
		}

		return func(node.Reason) { active.Delete(key) }, nil
	})
}

const (
	cartIdle = time.Second
	cartSave = 4 * time.Second
)

// A cartTable is an external database. Carts are loaded from it, and saved when they expire.
type cartTable struct {
	mu    sync.Mutex
	items map[string]int
}

type (
	cart    struct{ Items int }
	addItem struct{}
)

func (c *cartTable) kind(mirrors node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[cart]("cart", 1), mirrors, node.ExpireIdle(cartIdle),
		node.Loader(func(_ context.Context, key string) (cart, error) {
			c.mu.Lock()
			defer c.mu.Unlock()

			return cart{c.items[key]}, nil
		}),
		node.OnActivate(func(_ context.Context, key string, state *cart) (func(node.Reason), error) {
			return func(reason node.Reason) {
				if reason == node.ReasonExpired {
					c.save(key, state.Items)
				}
			}, nil
		}),
		node.On("add", func(_ *node.Turn, state *cart, _ addItem) (cart, error) {
			state.Items++

			return *state, nil
		}))
}

func (c *cartTable) save(key string, items int) {
	time.Sleep(cartSave) // simulated time: a slow database, so that drains meet running hooks

	c.mu.Lock()
	defer c.mu.Unlock()

	c.items[key] = items
}
