// Package contract compares what two releases offer their callers: handlers, streams, and the fields of messages, replies and
// events. It is pure.
package contract

import (
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
)

const replySuffix = ".reply"

// Reply returns the name of a message's reply.
func Reply(message string) string { return message + replySuffix }

// A Contract is what one release offers.
type Contract struct {
	Release string
	// Heads has the version of each message, reply and event by the name of its schema, and 0 for a message without content.
	Heads map[string]schema.Version
	Steps Steps
}

// Steps describes the schemas that have several versions. It is part of the wire format.
type Steps map[string]Latest

// Latest has the newest versions of a schema that have gained and lost data, or 0.
type Latest struct {
	Added   schema.Version `msgpack:"a"`
	Dropped schema.Version `msgpack:"d"`
}

// New returns the contract of a release, given the versions of its messages and the manifests of all its schemas.
func New(release string, messages map[string]schema.Version, manifests []schema.Manifest, steps Steps) *Contract {
	c := &Contract{Release: release, Heads: map[string]schema.Version{}, Steps: steps}
	maps.Copy(c.Heads, messages)

	for i := range manifests {
		if m := &manifests[i]; strings.Contains(m.Kind, ".") { // a state has the name of its kind
			c.Heads[m.Kind] = m.Head
		}
	}

	return c
}

// StepsOf examines the steps of all schemas.
func StepsOf(all *schema.Registry) Steps {
	steps := Steps{}

	for _, name := range all.Names() {
		s, _ := all.Get(name)

		oldest := s.Manifest()
		if oldest.Head == oldest.Oldest {
			continue
		}

		oldest.Head, oldest.Fingerprints = oldest.Oldest, oldest.Fingerprints[:1]
		oldest.Exits = nil
		steps[name] = latestOf(s, s.Plan(oldest).Up)
	}

	return steps
}

func latestOf(s schema.Schema, up schema.Path) (l Latest) {
	for _, hop := range up {
		if slices.ContainsFunc(hop.Ops, func(op schema.OpDoc) bool { return op.Loss.In(schema.Down) }) {
			l.Added = hop.To
		}

		if schema.Narrows(s, hop.From) {
			l.Dropped = hop.To
		}
	}

	return l
}

// A Lack is how a release falls short of another in one message, reply or event.
type Lack uint8

// The lacks.
const (
	Nothing Lack = iota
	Fields       // its version cannot hold every value of the other's
	Whole        // it does not define the handler or stream
)

// A Gap holds what one release offers and another lacks, by name. It is nil if there is nothing.
type Gap map[string]Lack

// Beyond returns what c offers and other lacks.
func (c *Contract) Beyond(other *Contract) (g Gap) {
	for name := range c.Heads {
		if lack := c.lackOf(other, name); lack != Nothing {
			if g == nil {
				g = Gap{}
			}

			g[name] = lack
		}
	}

	return g
}

func (c *Contract) lackOf(other *Contract, name string) Lack {
	own := c.Heads[name]
	theirs, defined := other.Heads[name]

	if message, isReply := strings.CutSuffix(name, replySuffix); isReply && c.defines(message) {
		if !other.defines(message) {
			return Nothing // the gap has its message
		}

		defined = true
	}

	switch {
	case !defined:
		return Whole
	case own == theirs, own == 0:
		return Nothing
	case theirs == 0, own > theirs && c.Steps[name].Added > theirs, own < theirs && other.Steps[name].Dropped > own:
		return Fields
	}

	return Nothing
}

func (c *Contract) defines(name string) bool {
	_, ok := c.Heads[name]

	return ok
}

// Affects reports whether the gap has a message or its reply.
func (g Gap) Affects(message string) bool {
	return g[message] != Nothing || g[Reply(message)] != Nothing
}

// Describe names the parts of a gap, whole ones first.
func (g Gap) Describe() (parts []string) {
	names := slices.Sorted(maps.Keys(g))
	slices.SortStableFunc(names, func(a, b string) int { return int(g[b]) - int(g[a]) })

	for _, name := range names {
		if g[name] == Fields {
			name = "fields of " + name
		}

		parts = append(parts, name)
	}

	return parts
}
