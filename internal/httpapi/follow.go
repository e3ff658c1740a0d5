package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/stream"
)

// Query parameters of a stream.
const (
	paramAfter        = "after"
	paramEventVersion = "event_version"
	paramMember       = "member"
	paramQuery        = "query"
	paramStream       = "stream"
)

// minReconnect is the shortest reconnection delay that is sent to browsers, whose default is several seconds. Each
// connection gets a random delay of up to four times this value.
const minReconnect = 250 * time.Millisecond

// Streams serves the event streams of processes.
type Streams interface {
	// Follow returns a sequence that yields encoded server-sent events and errors until ctx ends. The caller must
	// not modify the events. Follow itself fails if the request is invalid.
	Follow(ctx context.Context, r *FollowRequest) (iter.Seq2[[][]byte, error], error)
}

// A FollowRequest selects a stream and its start.
type FollowRequest struct {
	Process  segue.Address
	Stream   string
	After    stream.Cursor
	Version  uint32 // schema version of the events; 0 for the newest
	Member   string // name under which the process lists the follower as present (see node.Presence); may be empty
	Query    string // query whose answer precedes the events; may be empty
	Message  []byte // the query's message, as JSON
	Form     Form
	Operator bool // set by the admin API: allows streams that the gateway does not expose, and hides masked fields
}

func (r *FollowRequest) need() *Need {
	return &Need{Kind: r.Process.Kind, Handler: r.Query, Body: r.Message, Form: r.Form, Query: r.Query != "", Follow: r}
}

// follow serves a stream to a client.
func (g *gateway) follow(w http.ResponseWriter, r *http.Request) {
	req, err := g.followRequest(r)
	if err == nil {
		err = permitKind(r.Context(), req.Process.Kind)
	}

	if err == nil && !g.passStream(w, r, req.need()) {
		err = g.conns.follow(w, r, g.o.Streams, req, func(err error) admin.Problem { return g.problemOf(r, err) })
	}

	if err != nil {
		g.refuseStream(w, r, err)
	}
}

func (g *gateway) followRequest(r *http.Request) (*FollowRequest, error) {
	process, parts, err := parseProcessPath(r.URL.EscapedPath(), apiwire.StreamPrefix, "kind", "key", "stream")
	if err != nil {
		return nil, err
	}

	params := r.URL.Query()
	form, badForm := formOf(r, paramAfter, paramEventVersion, paramMember, paramQuery, paramMessage)
	eventVersion, badVersion := version(r, "", params, paramEventVersion)
	message, badMessage := g.messageOf(params)
	req := &FollowRequest{
		Process: process, Stream: parts[2], After: cursorOf(r), Version: eventVersion, Member: params.Get(paramMember),
		Query: params.Get(paramQuery), Message: message, Form: form,
	}

	switch {
	case r.Method != http.MethodGet || !strings.Contains(r.Header.Get("Accept"), apiwire.TypeSSE):
		err = badRequest("following a stream requires GET and the header Accept: %s", apiwire.TypeSSE)
	case params.Has(paramMember) && req.Member == "":
		err = badRequest("query parameter %q is empty", paramMember)
	case params.Has(paramQuery):
		err = checkName(paramQuery, req.Query)
	case message != nil || form.Message != 0 || form.Reply != 0:
		err = badRequest("a message and its versions need the parameter %q; the version of events is %q", paramQuery, paramEventVersion)
	}

	return req, cmp.Or(badForm, badVersion, badMessage, checkName(paramStream, req.Stream), err)
}

// cursorOf returns the cursor from the header Last-Event-ID, or else from the URL. The header is newer, because a
// browser that reconnects sends it with the original URL.
func cursorOf(r *http.Request) stream.Cursor {
	return stream.Cursor(cmp.Or(r.Header.Get(apiwire.HeaderLastEventID), r.URL.Query().Get(paramAfter)))
}

func checkName(what, name string) error {
	if segue.ValidateKind(name) != nil {
		return badRequest("invalid %s name %q: want [a-z][a-z0-9_-]*, at most %d bytes", what, name, segue.MaxKindLen)
	}

	return nil
}

// follow sends a stream until it ends. It returns an error only if the response has not begun.
func (s *sseConns) follow(
	w http.ResponseWriter, r *http.Request, from Streams, req *FollowRequest, explain func(error) admin.Problem,
) error {
	if from == nil {
		return problem(segue.ErrNotFound.Code(), "this listener serves no streams")
	}

	ctx, c, err := s.open(w, r)
	if err != nil {
		return err
	}
	defer s.release(c)

	events, err := from.Follow(ctx, req)
	if err != nil {
		return err
	}

	c.begin(w, retryField(minReconnect))

	for text, err := range events {
		if err != nil {
			text = [][]byte{problemEvent(explain(err))}
		}

		if !c.send(text...) {
			break
		}
	}

	return nil
}

func (a *adminHandler) followRoute() route {
	return streamRoute[none, json.RawMessage](http.MethodGet, apiwire.StreamPrefix+"{kind}/{key...}", "followStream",
		"Events of a process, with masked fields", a.follow,
		query[string](paramStream, "Name of the stream").required(), query[string](paramAfter, describeAfter)).serving(apiwire.TypeSSE)
}

// follow serves a stream to an operator.
func (a *adminHandler) follow(w http.ResponseWriter, r *http.Request) {
	a.position(w)

	params := r.URL.Query()
	process, _, err := parseProcessPath(r.URL.EscapedPath(), apiwire.StreamPrefix, "kind", "key")

	for name, values := range params {
		if (name != paramStream && name != paramAfter) || len(values) > 1 {
			err = badRequest("unknown query parameter %q (known: stream, after, each once)", name)
		}
	}

	req := &FollowRequest{Process: process, Stream: params.Get(paramStream), After: cursorOf(r), Operator: true}

	if err == nil {
		err = checkName(paramStream, req.Stream)
	}

	if err == nil && r.Method == http.MethodGet {
		err = a.conns.follow(w, r, a.o.Streams, req, ProblemOf)
	}

	if err != nil {
		a.fail(w, r, err)
	}
}
