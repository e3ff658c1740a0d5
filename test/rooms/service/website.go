package main

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
	"github.com/segue-cluster/segue/test/rooms"
)

// website adds a page, its script, a login, an RPC method and package live. Each release has its own name for the script.
func website(n *node.Node, mux *http.ServeMux) {
	script := "app." + release + ".js"

	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		if hasFeature {
			w.Header().Set("Button", "/shouts")
		}

		if fault != rooms.EmptyPage {
			_, _ = fmt.Fprint(w, "/assets/"+script)
		}
	})
	mux.HandleFunc("GET /assets/{name}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/javascript")

		if r.PathValue("name") != script || fault == rooms.MissingScript {
			w.WriteHeader(http.StatusNotFound)
		}

		_, _ = fmt.Fprint(w, "// the script")
	})

	if fault != rooms.LostRoute {
		mux.HandleFunc("POST /login", func(w http.ResponseWriter, _ *http.Request) {
			if fault == rooms.RefusedLogin {
				http.Error(w, "wrong password", http.StatusUnauthorized)
			}
		})
	}

	mux.HandleFunc("POST /rooms.Directory/List", serveRPC)

	expose := []live.Endpoint{live.Stream(chat)}
	if fault != rooms.UnexposedCall {
		expose = append(expose, live.Query(read))
	}

	mux.Handle("/pages/", live.MustNew(n, live.Config{Expose: expose, Authorize: authorize}))
}

// serveRPC answers as gRPC-Web does without a message, which needs no HTTP/2.
func serveRPC(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/grpc-web")
	w.Header().Set("Grpc-Status", "0")

	if fault == rooms.BrokenRPC {
		w.Header().Set("Grpc-Status", "13")
	}
}

func authorize(*http.Request, live.Access) (string, error) {
	if fault == rooms.Lockout {
		return "", errors.New("no such session")
	}

	return "guest", nil
}
