package httpapi

import (
	"context"
	"iter"
	"net/http"
	"net/url"
	"strings"

	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// MaxWatchers is the number of event streams that [Gateway] serves at once.
const MaxWatchers = 1 << 14

// watch streams the reply of a query as server-sent events, once for each change.
func (g *gateway) watch(w http.ResponseWriter, r *http.Request) {
	ctx, c, err := g.conns.open(w, r)
	if err != nil {
		g.refuseStream(w, r, err)

		return
	}
	defer g.conns.release(c)

	answers, err := g.answers(ctx, r)
	if err != nil {
		g.refuseStream(w, r, err)

		return
	}

	c.begin(w, []byte(beat)) // send the headers and a heartbeat now, because the first reply may take long

	for reply, err := range answers {
		// The event is sent in parts to avoid copying the reply, which all clients that watch this query share.
		event := [][]byte{[]byte("data: "), apiwire.DataLine(reply), []byte("\n\n")}
		if err != nil {
			event = [][]byte{problemEvent(g.problemOf(r, err))}
		}

		if !c.send(event...) {
			break
		}
	}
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

	body, err := g.messageOf(r.URL.Query())
	if err != nil {
		return nil, err
	}

	return g.c.Watch(ctx, to, message, body, form)
}

// messageOf returns the message in the parameters, or nil.
func (g *gateway) messageOf(params url.Values) ([]byte, error) {
	if !params.Has(paramMessage) {
		return nil, nil
	}

	body := []byte(params.Get(paramMessage))
	if int64(len(body)) > g.o.MaxBody {
		return nil, badRequest("the message has %d bytes, the limit is %d: %s", len(body), g.o.MaxBody, adviceMaxBody)
	}

	return body, checkJSON(body)
}
