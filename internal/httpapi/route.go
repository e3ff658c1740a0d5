package httpapi

import (
	"context"
	"net/http"
	"reflect"
	"strconv"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

const typeJSON = "application/json"

// A route is one operation of the admin API. Both the mux and the OpenAPI description are built
// from routes, so an operation cannot be served without being described.
type route struct {
	method, path string // a path may end in {name...}
	id, summary  string
	handler      http.HandlerFunc
	query        []parameter
	request      reflect.Type // of the body: none, backupBody, or else JSON
	response     reflect.Type // of the body, or of one item of a stream
	status       int
	media        []string // of the response
}

// none is the request type of an operation without a body.
type none = struct{}

// A changeFunc handles a POST operation that takes a Req and returns a Resp.
type changeFunc[Req, Resp any] func(ctx context.Context, in *inbox[Req]) (Resp, error)

// readRoute is a GET operation. The result type of read is also the one in the OpenAPI description.
func readRoute[Resp any](a *adminHandler, path, id, summary string, read func(*http.Request) (Resp, error), query ...parameter) route {
	r := streamRoute[none, Resp](http.MethodGet, path, id, summary, readHandler(a, read), query...)

	return r.serving(typeJSON)
}

// changeRoute is a POST operation. The request and response types of change are also those in the OpenAPI description.
func changeRoute[Req, Resp any](a *adminHandler, path, id, summary string, change changeFunc[Req, Resp]) route {
	r := streamRoute[Req, Resp](http.MethodPost, path, id, summary, changeHandler(a, http.StatusOK, change))

	return r.serving(typeJSON)
}

// createRoute is like changeRoute for an operation that starts a rollout. It responds with status 201 and the
// rollout's location.
func createRoute[Req any](a *adminHandler, path, id, summary string, start changeFunc[Req, admin.Rollout]) route {
	create := func(ctx context.Context, in *inbox[Req]) (admin.Rollout, error) {
		ro, err := start(ctx, in)
		if err == nil {
			in.w.Header().Set("Location", "/v1/rollouts/"+strconv.FormatUint(uint64(ro.Revision), 10))
		}

		return ro, err
	}

	r := streamRoute[Req, admin.Rollout](http.MethodPost, path, id, summary, changeHandler(a, http.StatusCreated, create))
	r.status = http.StatusCreated

	return r.serving(typeJSON)
}

// streamRoute is an operation whose handler writes the response itself: JSON lines of type Item,
// unless [route.serving] says otherwise.
func streamRoute[Req, Item any](method, path, id, summary string, handler http.HandlerFunc, query ...parameter) route {
	return route{
		method: method, path: path, id: id, summary: summary, handler: handler, query: query,
		request: reflect.TypeFor[Req](), response: reflect.TypeFor[Item](), status: http.StatusOK, media: []string{apiwire.TypeJSONL},
	}
}

// serving returns r with the given media types for its response. Types other than JSON, JSON Lines and server-sent
// events are described as binary data.
func (r route) serving(media ...string) route {
	r.media = media

	return r
}

// mount registers routes on a new mux.
func mount(routes []route) *http.ServeMux {
	mux, paths := http.NewServeMux(), map[string]methods{}

	for _, r := range routes {
		if paths[r.path] == nil {
			paths[r.path] = methods{}
			mux.Handle(r.path, paths[r.path])
		}

		paths[r.path][r.method] = r.handler
	}

	mux.HandleFunc("/", noPath)

	return mux
}
