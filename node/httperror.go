package node

import (
	"log/slog"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/calls/gateway"
)

// WriteError answers an HTTP request with the error of a call, which must not be nil. The status, the header
// Retry-After and the JSON body are those of the gateway.
//
// An error that is declared with [Errors] keeps its status, code, data and text, including what the handler has wrapped
// around it or joined to it. The text of any other may quote a state, a panic or the names of nodes, so it goes only to
// the node's log: as an error if Segue does not know it, at info level if a handler returned it, and otherwise at debug level.
func (n *Node) WriteError(w http.ResponseWriter, r *http.Request, err error) {
	p, level := gateway.Redact(err), slog.LevelDebug

	switch p.Code {
	case segue.ErrInternal.Code():
		level = slog.LevelError
	case segue.ErrHandler.Code():
		level = slog.LevelInfo
	}

	n.log.Log(r.Context(), level, "request failed", "route", r.Pattern, "err", err)
	httpapi.WriteProblem(w, p)
}
