package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// MaxWatchers is the number of event streams that [Gateway] serves at once.
const MaxWatchers = 1 << 14

// watch streams the reply of a query as server-sent events, once for each change.
func (g *gateway) watch(w http.ResponseWriter, r *http.Request) {
	to, need, err := g.watchRequest(r)
	if err != nil {
		g.refuseStream(w, r, err)

		return
	}

	if g.passStream(w, r, need) {
		return
	}

	ctx, c, err := g.conns.open(w, r)
	if err != nil {
		g.refuseStream(w, r, err)

		return
	}
	defer g.conns.release(c)

	answers, err := g.c.Watch(ctx, to, need.Handler, need.Body, need.Form)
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

// watchRequest returns the process and the query that a request watches.
func (g *gateway) watchRequest(r *http.Request) (segue.Address, *Need, error) {
	to, message, err := ParseCallPath(r.URL.EscapedPath())

	switch {
	case err != nil:
		return to, nil, err
	case r.Method != http.MethodGet || !strings.Contains(r.Header.Get("Accept"), apiwire.TypeSSE):
		return to, nil, badRequest("GET watches a query and requires the header Accept: %s; use POST to call", apiwire.TypeSSE)
	}

	form, err := formOf(r, paramMessage)
	if err != nil {
		return to, nil, err
	}

	body, err := g.messageOf(r.URL.Query())

	return to, &Need{Kind: to.Kind, Handler: message, Body: body, Form: form, Query: true}, err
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
