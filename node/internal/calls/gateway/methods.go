package gateway

import (
	"maps"
	"reflect"
	"slices"

	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// Methods lists the messages that clients can call, ordered by kind and name.
func (g *Gateway) Methods() []httpapi.Method {
	var methods []httpapi.Method

	for _, kindName := range slices.Sorted(maps.Keys(g.Names)) {
		handlers := map[string]*kind.Handler{}
		for _, h := range g.Names[kindName].Handlers {
			handlers[h.CurrentName()] = h
		}

		for _, name := range slices.Sorted(maps.Keys(handlers)) {
			if h := handlers[name]; !h.Internal {
				m := httpapi.Method{Kind: kindName, Name: name, Query: h.Query, Errors: g.Names[kindName].Errors}
				m.Message, m.Versions.Message = head(h.Message)
				m.Reply, m.Versions.Reply = head(h.Reply)
				methods = append(methods, m)
			}
		}
	}

	return methods
}

// head returns the Go type and the version of a schema, which may be nil.
func head(s *codec.Schema) (reflect.Type, uint32) {
	if s == nil {
		return nil, 0
	}

	return reflect.TypeOf(s.New()).Elem(), uint32(s.Head())
}
