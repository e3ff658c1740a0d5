package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

const (
	// MaxFollowers is the number of streams of events that [Admin] serves at once.
	MaxFollowers = 64

	pathEvents = "/v1/events"
)

// An EventReader returns events in their order. It is used by one goroutine.
type EventReader interface {
	// Next waits until there are events or ctx is done, and returns what is
	// known by then. It reports false when the node stops.
	Next(ctx context.Context) (events []admin.Event, more bool)
}

// events sends the retained events and, on request, follows new ones, as server-sent events or JSON lines.
func (a *adminHandler) events(w http.ResponseWriter, r *http.Request) {
	q, err := eventQuery(r)
	if err != nil {
		a.fail(w, r, err)

		return
	}

	select {
	case a.followers <- struct{}{}:
		defer func() { <-a.followers }()
	default:
		a.fail(w, r, problem(segue.ErrRetry.Code(), "this node has reached its limit of %d event streams", MaxFollowers))

		return
	}

	a.position(w)

	mediaType := apiwire.TypeJSONL
	if q.sse {
		mediaType = apiwire.TypeSSE
	}

	s := &eventStream{sender: newSender(w, mediaType), q: q}
	reader := a.b.Events(q.since, q.resume)

	for more := true; more && s.err == nil && r.Context().Err() == nil; {
		ctx, cancel := context.WithTimeout(r.Context(), apiwire.EventBeat)
		if !q.follow {
			cancel() // do not wait for new events
		}

		var events []admin.Event

		events, more = reader.Next(ctx)
		more = more && (q.follow || len(events) > 0)

		cancel()
		s.tell(events)
	}

	s.done()
}

// An eventParams holds the parameters of a request for events.
type eventParams struct {
	since  uint64
	resume bool // since was given, so gaps are reported
	follow bool
	sse    bool
	types  []string
}

func eventQuery(r *http.Request) (q eventParams, err error) {
	q.sse = strings.Contains(r.Header.Get("Accept"), apiwire.TypeSSE)
	q.follow = q.sse && r.Method != http.MethodHead

	last := r.Header.Get("Last-Event-ID")

	for name, values := range r.URL.Query() {
		switch name {
		case "since":
			if last == "" { // after a reconnect, the header is newer than the URL
				last = values[0]
			}
		case "type":
			for _, v := range values {
				q.types = append(q.types, strings.Split(v, ",")...)
			}
		case "follow":
			follow, err := strconv.ParseBool(values[0])
			if err != nil {
				return q, badRequest("query parameter follow=%q must be true or false", values[0])
			}

			q.follow = (follow || q.sse) && r.Method != http.MethodHead
		default:
			return q, badRequest("unknown query parameter %q (known: since, type, follow)", name)
		}
	}

	if last == "" {
		return q, nil
	}

	q.since, err = strconv.ParseUint(last, 10, 64)
	if err != nil {
		return q, badRequest("invalid event index %q", last)
	}

	q.resume = true

	return q, nil
}

// eventStream writes events to one reader.
type eventStream struct {
	sender

	q eventParams
}

func (s *eventStream) tell(events []admin.Event) {
	var buf bytes.Buffer

	for i := range events {
		e := &events[i]
		if !e.Matches(s.q.types) {
			continue
		}

		b, err := json.Marshal(e)
		if err != nil { // cannot happen: an event has only strings and numbers
			s.err = err

			return
		}

		switch {
		case !s.q.sse:
			buf.Write(append(b, '\n'))
		case e.Index > 0:
			fmt.Fprintf(&buf, "id: %d\nevent: %s\ndata: %s\n\n", e.Index, e.Type, b)
		default: // the event is not in the Raft log; without an ID, the client keeps its Last-Event-ID
			fmt.Fprintf(&buf, "event: %s\ndata: %s\n\n", e.Type, b)
		}
	}

	if buf.Len() == 0 && s.q.sse {
		buf.WriteString(beat)
	}

	s.send(buf.Bytes())
}
