//go:build e2e

// Package routers_test checks that the gates tell apart the routes and methods of third-party routers and RPC servers.
package routers_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	"github.com/gorilla/mux"
	"github.com/labstack/echo/v4"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/node"
)

// The lines that name the routes are those of docs/guides/gates.md. Each router gets a path for its rare route.

func withChi(common, rare http.HandlerFunc, path string) http.Handler {
	router := chi.NewRouter()
	router.Use(node.NameRoutes(func(r *http.Request) string { return chi.RouteContext(r.Context()).RoutePattern() }))
	router.Route("/rooms/{id}", func(room chi.Router) {
		room.Post("/lines", common)
		room.Post(path, rare)
	})

	return router
}

func withGin(common, rare http.HandlerFunc, path string) http.Handler {
	router := gin.New()
	router.Use(func(c *gin.Context) { node.SetRoute(c.Request, c.FullPath()) })
	router.POST("/rooms/:id/lines", gin.WrapF(common))
	router.POST("/rooms/:id"+path, gin.WrapF(rare))

	return router
}

func withEcho(common, rare http.HandlerFunc, path string) http.Handler {
	router := echo.New()
	router.Use(func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) error { node.SetRoute(c.Request(), c.Path()); return next(c) }
	})
	router.POST("/rooms/:id/lines", echo.WrapHandler(common))
	router.POST("/rooms/:id"+path, echo.WrapHandler(rare))

	return router
}

func withGorilla(common, rare http.HandlerFunc, path string) http.Handler {
	router := mux.NewRouter()
	router.Use(node.NameRoutes(func(r *http.Request) string { path, _ := mux.CurrentRoute(r).GetPathTemplate(); return path }))
	router.Handle("/rooms/{id}/lines", common)
	router.Handle("/rooms/{id}"+path, rare)

	return router
}

func withCopies(common, rare http.HandlerFunc, path string) http.Handler {
	router := http.NewServeMux()
	router.Handle("POST /rooms/{id}/lines", common)
	router.Handle("POST /rooms/{id}"+path, rare)

	return http.TimeoutHandler(node.NameRoutes(nil)(router), time.Minute, "")
}

func TestARareRouteDoesNotHide(t *testing.T) {
	t.Parallel()
	gin.SetMode(gin.TestMode)

	works := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "done") }
	refuses := func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", http.StatusForbidden) }

	for name, router := range map[string]func(common, rare http.HandlerFunc, path string) http.Handler{
		"chi": withChi, "gin": withGin, "echo": withEcho, "gorilla": withGorilla, "a copied request": withCopies,
	} {
		for symptom, next := range map[string]http.Handler{"rejected": router(works, refuses, "/votes"), "was missing": router(works, works, "/vote")} {
			t.Run(name+"/"+symptom, func(t *testing.T) {
				t.Parallel()

				rollsBack(t, router(works, works, "/votes"), next, `route POST /rooms/.id.?/votes `+symptom, func(addr, client string) {
					for _, path := range []string{"/lines", "/lines", "/votes"} {
						fleet.Post(t.Context(), http.DefaultClient, "http://"+addr+"/rooms/"+client+path, "", "X-Forwarded-For", client)
					}
				})
			})
		}
	}
}
