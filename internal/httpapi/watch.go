package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// MaxWatchers is the number of event streams that [Gateway] serves at once.
const MaxWatchers = 1 << 14

// watch streams the reply of a query as server-sent events, once for each change.
func (g *gateway) watch(w http.ResponseWriter, r *http.Request) {
	select {
	case g.watchers <- struct{}{}:
		defer func() { <-g.watchers }()
	default:
		g.fail(w, r, problem(segue.ErrRetry.Code(), "this node has reached its limit of %d watchers", MaxWatchers))

		return
	}

	var wg sync.WaitGroup
	defer wg.Wait()

	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()

	answers, err := g.answers(ctx, r)
	if err != nil {
		g.fail(w, r, err)

		return
	}

	w.Header().Set(apiwire.HeaderHeartbeat, apiwire.WatchBeat.String())

	s := newSender(w, apiwire.TypeSSE)
	s.send([]byte(beat)) // the first answer may take long
	news := make(chan []byte)

	wg.Go(func() {
		defer close(news)

		for reply, err := range answers {
			select {
			case news <- g.eventOf(r, reply, err):
			case <-ctx.Done():
				return
			}
		}
	})

	quiet := time.NewTicker(apiwire.WatchBeat)
	defer quiet.Stop()

	for more := true; more && s.err == nil; {
		var event []byte

		select {
		case event, more = <-news:
		case <-quiet.C:
			event = []byte(beat)
		case <-g.o.Closing:
			more = false // the client reconnects to another node
		}

		s.send(event)
	}

	s.done()
}

// answers subscribes to the query of a request.
func (g *gateway) answers(ctx context.Context, r *http.Request) (iter.Seq2[[]byte, error], error) {
	to, message, err := ParseCallPath(r.URL.EscapedPath())

	switch {
	case err != nil:
		return nil, err
	case r.Method != http.MethodGet || !strings.Contains(r.Header.Get("Accept"), apiwire.TypeSSE):
		return nil, badRequest("GET watches a query and requires the header Accept: %s; use POST to call", apiwire.TypeSSE)
	}

	form, err := formOf(r, paramMessage)
	if err != nil {
		return nil, err
	}

	var body []byte

	if params := r.URL.Query(); params.Has(paramMessage) {
		if body = []byte(params.Get(paramMessage)); int64(len(body)) > g.o.MaxBody {
			return nil, badRequest("the message has %d bytes, the limit is %d: %s", len(body), g.o.MaxBody, adviceMaxBody)
		}

		if err := checkJSON(body); err != nil {
			return nil, err
		}
	}

	return g.c.Watch(ctx, to, message, body, form)
}

// eventOf encodes a reply or an error as an event.
func (g *gateway) eventOf(r *http.Request, reply []byte, err error) []byte {
	var b bytes.Buffer

	if err != nil {
		p, err := json.Marshal(g.problemOf(r, err))
		if err != nil { // strings and numbers: cannot happen
			p = []byte("{}")
		}

		_, _ = fmt.Fprintf(&b, "event: problem\ndata: %s\n\n", p)

		return b.Bytes()
	}

	b.WriteString("data: ")

	if len(reply) == 0 || json.Compact(&b, reply) != nil { // without line breaks, which would end the data
		b.WriteString("null")
	}

	b.WriteString("\n\n")

	return b.Bytes()
}
