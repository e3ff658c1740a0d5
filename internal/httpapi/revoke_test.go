package httpapi_test

import (
	"context"
	"iter"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
)

// silent serves streams, watches and cluster events that last as long as their requests.
type silent struct {
	httpapi.Caller
	httpapi.AdminBackend
}

func (silent) Follow(ctx context.Context, _ *httpapi.FollowRequest) (iter.Seq2[[][]byte, error], error) {
	return func(func([][]byte, error) bool) { <-ctx.Done() }, nil
}

func (silent) Watch(ctx context.Context, _ segue.Address, _ string, _ []byte, _ httpapi.Form) (iter.Seq2[[]byte, error], error) {
	return func(func([]byte, error) bool) { <-ctx.Done() }, nil
}

func (s silent) Events(uint64, bool) httpapi.EventReader { return s }

func (silent) Next(ctx context.Context) (events []admin.Event, more bool) {
	<-ctx.Done()

	return nil, true
}

// openStream begins a request. The result reports its state: open, ended or aborted.
func openStream(t *testing.T, h http.Handler, target string, headers ...string) func() string {
	t.Helper()

	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+target, http.NoBody)
	r.Header.Set("Accept", "text/event-stream")

	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}

	state := "open"

	go func() {
		defer func() {
			if recover() != nil {
				state = "aborted"
			}
		}()

		h.ServeHTTP(httptest.NewRecorder(), r)

		state = "ended"
	}()

	synctest.Wait()

	if state != "open" {
		t.Fatalf("%s has %s at once", target, state)
	}

	return func() string {
		synctest.Wait()

		return state
	}
}

func TestAReloadEndsOnlyTheStreamsThatItForbids(t *testing.T) {
	t.Parallel()

	limited := func(token string, kinds ...string) []httpapi.LimitedToken {
		return []httpapi.LimitedToken{{Token: token, Kinds: kinds}}
	}

	for _, tt := range []struct {
		name          string
		before, after httpapi.Options
		want          string
	}{
		{"removed", httpapi.Options{Token: "mine\nnext"}, httpapi.Options{Token: "next"}, "ended"},
		{"rotation begins", httpapi.Options{Token: "mine"}, httpapi.Options{Token: "old\nmine"}, "open"},
		{"rotation ends", httpapi.Options{Token: "old\nmine"}, httpapi.Options{Token: "mine"}, "open"},
		{"first token", httpapi.Options{}, httpapi.Options{Token: "next"}, "ended"},
		{"demoted", httpapi.Options{Token: "mine"}, httpapi.Options{Token: "next", Limited: limited("mine", "room")}, "ended"},
		{"promoted", httpapi.Options{Token: "old", Limited: limited("mine", "room")}, httpapi.Options{Token: "mine"}, "open"},
		{"limited removed", httpapi.Options{Token: "old", Limited: limited("mine", "room")}, httpapi.Options{Token: "old"}, "ended"},
		{
			"other kind removed",
			httpapi.Options{Token: "old", Limited: limited("mine", "room", "cart")},
			httpapi.Options{Token: "next", Limited: limited("mine", "room")},
			"open",
		},
		{
			"kind removed",
			httpapi.Options{Token: "old", Limited: limited("mine", "room", "roo")},
			httpapi.Options{Token: "old", Limited: limited("mine", "roo")},
			"ended",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			tt.before.Streams = silent{}
			h := httpapi.Gateway(silent{}, tt.before)
			stream := openStream(t, h, "/v1/streams/room/a/log", "Authorization", "Bearer mine")
			watch := openStream(t, h, "/v1/call/%72oom/a/get", "Authorization", "Bearer mine")

			h.SetToken(tt.after.Token)
			h.SetLimited(tt.after.Limited)

			if stream() != tt.want || watch() != tt.want {
				t.Errorf("%s: the stream is %s and the watch is %s, want %s", tt.name, stream(), watch(), tt.want)
			}
		})
	}
}

func TestARevokedAdminTokenEndsItsStreams(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := httpapi.Admin(silent{AdminBackend: example()}, httpapi.Options{
			Token: "full", Limited: []httpapi.LimitedToken{{Token: "read"}}, Streams: silent{},
			Pages: map[string]http.Handler{"/": http.NotFoundHandler()},
		})
		stream := openStream(t, h, "/v1/streams/room/a?stream=log", "Authorization", "Bearer full")
		lines := openStream(t, h, "/v1/events?follow=true", "Authorization", "Bearer full", "Accept", "*/*")
		dashboard := openStream(t, h, "/v1/events", "Authorization", "Basic OnJlYWQ=") // the password is "read"

		h.SetToken("next")

		if got := []string{stream(), lines(), dashboard()}; !slices.Equal(got, []string{"ended", "aborted", "open"}) {
			t.Errorf("without the full token: %v", got)
		}

		h.SetLimited(nil)

		if got := dashboard(); got != "ended" {
			t.Errorf("without the read-only token, the dashboard's events are %s", got)
		}
	})
}
