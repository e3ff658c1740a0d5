package peer

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// SharedWith returns a function that reports whether both this node and a peer have a handler. A peer whose catalog is
// unknown is assumed to have every handler.
func (c *Catalogs) SharedWith(id segue.NodeID) func(kindName, handler string) bool {
	other := c.of(id)

	return func(kindName, handler string) bool {
		name := MessageName(kindName, handler)

		return c.own.support(name, 0) == defined && (other.Release == "" || other.support(name, 0) == defined)
	}
}

// AddedHandlers returns the sorted names of the handlers that release to has, and release from lacks. It reports false
// unless the catalogs of both are known.
func (c *Catalogs) AddedHandlers(from, to string) (names []string, known bool) {
	c.mu.Lock()
	all := append(slices.Collect(maps.Values(c.others)), c.own)
	c.mu.Unlock()

	older := slices.IndexFunc(all, func(catalog Catalog) bool { return catalog.Release == from })
	newer := slices.IndexFunc(all, func(catalog Catalog) bool { return catalog.Release == to })

	if older < 0 || newer < 0 {
		return nil, false
	}

	names = slices.Sorted(maps.Keys(all[newer].Heads))

	return slices.DeleteFunc(names, func(name string) bool { return all[older].support(name, 0) == defined }), true
}

// OptionsOf returns the options of a release's kinds, or nil if none of its nodes has reported them.
func (c *Catalogs) OptionsOf(release string) map[string]kind.Options {
	return c.first(func(catalog *Catalog) bool { return catalog.Release == release && len(catalog.Options) > 0 }).Options
}

// first returns a catalog that matches, preferably this node's, or the zero value.
func (c *Catalogs) first(matches func(*Catalog) bool) Catalog {
	if matches(&c.own) {
		return c.own
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	for _, catalog := range c.others {
		if matches(&catalog) {
			return catalog
		}
	}

	return Catalog{}
}
