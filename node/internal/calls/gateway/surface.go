package gateway

import (
	"bytes"
	"strings"

	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/calls/presence"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// Surface lists what clients can ask of this release, under each name of its kinds and handlers.
func (g *Gateway) Surface() httpapi.Surface {
	all := httpapi.Surface{}

	for kindName, k := range g.Names {
		add := func(aspect httpapi.Aspect, name string, s *codec.Schema, hidden bool) {
			v := httpapi.Versions{Hidden: hidden}
			if s != nil {
				v.Oldest, v.Newest = uint32(s.Oldest), uint32(s.Head())
			}

			all[aspect.Key(kindName, name)] = v
		}

		for _, h := range k.Handlers {
			for _, name := range append([]string{h.Name}, h.Renamed...) {
				add(httpapi.AspectMessage, name, h.Message, h.Internal)
				add(httpapi.AspectReply, name, h.Reply, h.Internal)

				if h.Query {
					add(httpapi.AspectQuery, name, nil, h.Internal)
				}
			}
		}

		for _, s := range k.Streams {
			add(httpapi.AspectEvent, s.Name, s.Event, s.Internal)
		}

		if k.Handlers[presence.RenewMessage] != nil {
			add(httpapi.AspectPresence, "", nil, k.InternalPresence)
		}
	}

	return all
}

// Decodes reports whether a request's message is valid in this release's newest version, with no value ignored. The release must define
// the handler.
func (g *Gateway) Decodes(need *httpapi.Need) bool {
	h := g.Names[need.Kind].Lookup(need.Handler)

	memory := membudget.Claim{Pool: g.Memory}
	defer memory.Release()

	if len(need.Body) == 0 || Reserve(&memory, h, need.Body) != nil {
		return true // nothing speaks against this release, and the call reports the lack of memory
	}

	if h.Message == nil {
		return holdsNoField(need.Body)
	}

	_, err := h.Message.DecodeInput(need.Body, h.Message.Head())

	return err == nil
}

// holdsNoField reports whether valid JSON is null or an empty object.
func holdsNoField(body []byte) bool {
	text := string(bytes.TrimSpace(body))

	return text == "null" || strings.Trim(text, "{} \t\r\n") == ""
}
