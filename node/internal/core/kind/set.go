package kind

import (
	"maps"
	"reflect"
	"sync/atomic"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// A FuncID numbers a handler, loader or activation hook within a [Set], from 0.
type FuncID int

// A Set holds the kinds of one node.
type Set struct {
	Kinds map[string]*Kind // by primary name
	Names Names
	Funcs int // the number of FuncIDs
}

// NewSet numbers the functions of the kinds. It copies the definitions, which several nodes may share.
func NewSet(kinds []*Kind) Set {
	s := Set{Kinds: map[string]*Kind{}, Names: Names{}}

	for _, shared := range kinds {
		k := s.numbered(shared)
		s.Kinds[k.Name], s.Names[k.Name] = k, k

		for _, alias := range k.Aliases {
			s.Names[alias] = k
		}
	}

	return s
}

// numbered returns a copy of k whose functions have the next IDs.
func (s *Set) numbered(k *Kind) *Kind {
	own := *k
	own.Handlers, own.byType = maps.Clone(k.Handlers), map[reflect.Type]*Handler{}
	own.LoadID, own.ActivateID = s.nextID(), s.nextID()

	for name, shared := range k.Handlers {
		h := *shared
		h.ID, h.FullName = s.nextID(), k.Name+"."+name
		h.usage = newUsage()
		own.Handlers[name] = &h
	}

	own.reads = map[string]*atomic.Int64{}
	for _, stream := range k.Streams {
		own.reads[k.Name+"."+stream.Name] = new(atomic.Int64)
	}

	for t, h := range k.byType {
		own.byType[t] = own.Handlers[h.Name]
	}

	return &own
}

func (s *Set) nextID() FuncID {
	s.Funcs++

	return FuncID(s.Funcs - 1)
}

// EachMessage visits the messages of all kinds. The version is 0 for one without content.
func (s *Set) EachMessage(visit func(kind, message string, version schema.Version)) {
	for _, k := range s.Kinds {
		for _, m := range k.Handlers {
			var version schema.Version
			if m.Message != nil {
				version = m.Message.Head()
			}

			visit(k.Name, m.Name, version)
		}
	}
}

// ImageKinds returns the kinds for an [image.Codec].
func (s *Set) ImageKinds() map[string]*image.Kind {
	kinds := map[string]*image.Kind{}
	for name, k := range s.Kinds {
		kinds[name] = &k.Kind
	}

	return kinds
}

// WantsMirrors reports whether a kind asks for a mirror.
func (s *Set) WantsMirrors() bool {
	for _, k := range s.Kinds {
		if k.Mirrors > 0 {
			return true
		}
	}

	return false
}
