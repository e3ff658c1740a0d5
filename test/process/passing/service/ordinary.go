package main

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// A booking waits for a database, and is then booked on Parents further processes, each of which calls the next.
type booking struct{ WaitMS, Parents int }

// serveOrdinary runs a service whose routes wait, compute, call processes and refuse.
func serveOrdinary() {
	var self *node.Node

	state := schema.MustDefine[counter]("counter", 1)
	book := node.Declare[booking, counter](state, "book")
	kind := node.NewKind(state, book.On(func(t *node.Turn, c *counter, m booking) (counter, error) {
		<-time.After(time.Duration(m.WaitMS) * time.Millisecond)

		c.N++
		if m.Parents == 0 {
			return *c, nil
		}

		return book.Call(t.Context(), self, t.Key()+"-up", booking{Parents: m.Parents - 1})
	}))

	node.Main(node.Service{
		App: "passing", Release: os.Getenv("RELEASE"), Kinds: []node.Kind{kind},
		Routes: func(n *node.Node, mux *http.ServeMux) {
			self = n

			routes(n, mux)
			mux.HandleFunc("/only/{release}/{name}", serveFile)
			mux.Handle("/wait/{amount}", work(func(_ *http.Request, ms int) error {
				<-time.After(time.Duration(ms) * time.Millisecond)

				return nil
			}))
			mux.Handle("/hash/{amount}", work(func(_ *http.Request, rounds int) error {
				_, err := pbkdf2.Key(sha256.New, "example", nil, rounds, sha256.Size)

				return err
			}))
			mux.Handle("/book/{amount}", work(func(r *http.Request, ms int) error {
				_, err := book.Call(r.Context(), n, r.URL.RawQuery, booking{WaitMS: ms, Parents: 2})

				return err
			}))
		},
	})
}

// work returns a handler that answers with the release after an amount of work.
func work(do func(r *http.Request, amount int) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		amount, err := strconv.Atoi(r.PathValue("amount"))
		if err == nil {
			err = do(r, amount)
		}

		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)

			return
		}

		fmt.Fprintln(w, os.Getenv("RELEASE"))
	}
}

// serveFile serves a script and any document, but only on the release in the path.
func serveFile(w http.ResponseWriter, r *http.Request) {
	if r.PathValue("release") != os.Getenv("RELEASE") {
		w.WriteHeader(http.StatusNotFound)
	} else if r.PathValue("name") == "app.js" {
		w.Header().Set("Content-Type", "text/javascript")
	}

	fmt.Fprintln(w, os.Getenv("RELEASE"))
}
