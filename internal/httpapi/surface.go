package httpapi

import (
	"slices"
	"time"
)

// A Surface lists what the gateway of a release serves, under the keys of [Aspect.Key]. It is part of the wire format.
type Surface map[string]Versions

// Versions are the schema versions of one entry of a [Surface]. They are 0 if it has no content.
type Versions struct {
	Oldest uint32 `msgpack:"o,omitempty"`
	Newest uint32 `msgpack:"n,omitempty"`
	Hidden bool   `msgpack:"h,omitempty"` // the release declares it internal
}

func (v Versions) include(named uint32) bool {
	return named == 0 || (v.Oldest <= named && named <= v.Newest)
}

// An Aspect is a class of entries of a [Surface].
type Aspect string

// The aspects. They are part of the wire format.
const (
	AspectMessage  Aspect = "m"
	AspectReply    Aspect = "r"
	AspectQuery    Aspect = "q" // the handler can be watched
	AspectEvent    Aspect = "e"
	AspectPresence Aspect = "p" // its name is empty
)

// Key returns the key of a kind's handler or stream.
func (a Aspect) Key(kind, name string) string { return string(a) + "/" + kind + "/" + name }

// A Need is what one request asks of a gateway.
type Need struct {
	Kind    string
	Handler string // empty for a stream without a query
	Body    []byte
	Form    Form
	Timeout time.Duration  // of a call; 0 for a watch or a stream
	Query   bool           // the handler must be a query
	Follow  *FollowRequest // nil unless the request follows a stream
}

// A Fit says whether another release suits a request better than this one.
type Fit uint8

// The fits.
const (
	FitsHere      Fit = iota // the releases agree, or the other cannot serve the request
	FitsClient               // they differ, and only the client's release can tell which is meant
	FitsIfDecoded            // as FitsClient, but the message may be valid in only one of them
	FitsThere                // only the other release can serve the request
)

// Fit compares two releases for the request.
func (n *Need) Fit(own, other Surface) Fit {
	fits, hidden := []Fit{FitsHere}, false

	for _, e := range n.entries() {
		key := e.aspect.Key(n.Kind, e.name)
		mine, defined := own[key]
		theirs, offered := other[key]

		if mine.Newest == 0 && theirs.Newest == 0 {
			e.version = 0 // the gateway ignores the version of something without content
		}

		switch {
		case !offered || theirs.Hidden || !theirs.include(e.version):
			return FitsHere
		case mine.Hidden:
			hidden = true
		case !defined || !mine.include(e.version):
			fits = append(fits, FitsThere)
		case e.version != 0 || mine.Newest == theirs.Newest:
		case e.aspect == AspectMessage:
			fits = append(fits, FitsIfDecoded)
		default:
			fits = append(fits, FitsClient)
		}
	}

	if hidden { // this release's refusal stands for its own clients
		return FitsClient
	}

	return slices.Max(fits)
}

// A neededEntry is an entry of a [Surface], with the version that a request names, or 0.
type neededEntry struct {
	aspect  Aspect
	name    string
	version uint32
}

func (n *Need) entries() (list []neededEntry) {
	if n.Handler != "" {
		list = append(list, neededEntry{AspectMessage, n.Handler, n.Form.Message}, neededEntry{AspectReply, n.Handler, n.Form.Reply})
	}

	if n.Query {
		list = append(list, neededEntry{AspectQuery, n.Handler, 0})
	}

	if n.Follow != nil {
		list = append(list, neededEntry{AspectEvent, n.Follow.Stream, n.Follow.Version})
	}

	if n.Follow != nil && n.Follow.Member != "" {
		list = append(list, neededEntry{aspect: AspectPresence})
	}

	return list
}
