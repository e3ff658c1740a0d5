package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alexedwards/scs/v2"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestLoginsSurviveARelease(t *testing.T) {
	// Outside the bubble, because scs.New starts a goroutine that never ends.
	oldManager, nextManager := scs.New(), scs.New()
	oldManager.Lifetime = time.Minute

	synctest.Test(t, func(t *testing.T) {
		cookies := map[string]*http.Cookie{}
		send := func(h http.Handler, user, method, path string) string {
			r, w := httptest.NewRequestWithContext(t.Context(), method, path, nil), httptest.NewRecorder()
			if cookie := cookies[user]; cookie != nil {
				r.AddCookie(cookie)
			}

			h.ServeHTTP(w, r)
			if cookies[user] == nil {
				cookies[user] = w.Result().Cookies()[0]
			}

			return strings.TrimSpace(w.Body.String())
		}
		wantLogins := func(h http.Handler, want int) {
			t.Helper()

			got := 0

			for user := range cookies {
				if send(h, user, http.MethodGet, "/me") == user {
					got++
				}
			}

			if all, err := nextManager.Store.(store).AllCtx(t.Context()); got != want || len(all) != want || err != nil {
				t.Fatalf("%d logins and %d stored sessions (%v), want %d", got, len(all), err, want)
			}
		}

		c := seguetest.New(t)
		oldNode := c.Start(node.Config{Release: "1.0.0", Kinds: kinds()})
		old := routes(oldManager, oldNode.Node)

		for i := range 20 {
			user := fmt.Sprint("user", i)
			send(old, user, http.MethodPost, "/login?user="+user)
		}

		next := routes(nextManager, c.Start(node.Config{Release: "1.1.0", Kinds: kinds()}).Node)
		wantLogins(next, 20)
		c.Rollout("1.1.0")
		wantLogins(old, 20)

		if err := c.Stop(oldNode); err != nil {
			t.Fatal(err)
		}

		wantLogins(next, 20)
		send(next, "user0", http.MethodPost, "/logout")
		wantLogins(next, 19)
		c.Advance(time.Minute)
		wantLogins(next, 0)
	})
}
