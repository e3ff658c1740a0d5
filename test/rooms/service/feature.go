package main

import (
	"errors"
	"net/http"
	"os"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/test/rooms"
)

// The feature is a button on the page, with its route and its handler.
var (
	hasFeature = os.Getenv("ROOMS_FEATURE") != ""
	shout      = node.Declare[line, none](state, "shout")
)

func onShout(t *node.Turn, r *room, l line) (none, error) {
	if fault == rooms.BrokenNewHandler {
		return none{}, errors.New("no such column")
	}

	return onSay(t, r, l)
}

func serveShout(n *node.Node, w http.ResponseWriter, r *http.Request) {
	if fault == rooms.BrokenNewRoute {
		http.Error(w, "a template is missing", http.StatusInternalServerError)

		return
	}

	_, err := shout.Call(r.Context(), n, r.PathValue("room"), line{r.FormValue("id")})
	respond(w, nil, err)
}
