package httpapi_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

// Events are served in both formats. Only those from the Raft log have an ID, after which a client can resume.
func TestEvents(t *testing.T) {
	t.Parallel()

	for file, tt := range map[string]struct {
		query, accept, last string
	}{
		"events.jsonl":      {"", "", ""},
		"events_type.jsonl": {"?since=48000&type=rollout,shard.moved", "", ""},
		"events.sse":        {"", "text/event-stream", ""},
		"events_last.sse":   {"?since=7", "text/event-stream", "48100"}, // the header is newer
		"events_gap.sse":    {"?since=39999", "text/event-stream", ""},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1/v1/events"+tt.query, nil)
		r.Header.Set("Accept", tt.accept)
		r.Header.Set("Last-Event-ID", tt.last)

		w := httptest.NewRecorder()
		httpapi.Admin(example(), httpapi.Options{}).ServeHTTP(w, r)

		want := "application/jsonl"
		if tt.accept != "" {
			want = tt.accept
		}

		if got := w.Header().Get("Content-Type"); w.Code != http.StatusOK || got != want {
			t.Errorf("%s: status %d, %s, want %s", file, w.Code, got, want)
		}

		golden(t, file, w.Body.Bytes())
	}

	for _, query := range []string{"?since=x", "?from=1", "?follow=maybe"} {
		if w := request(httpapi.Admin(example(), httpapi.Options{}), http.MethodGet, "/v1/events"+query, ""); w.Code != http.StatusBadRequest {
			t.Errorf("GET /v1/events%s = %d, want 400", query, w.Code)
		}
	}
}

func TestClientEvents(t *testing.T) {
	t.Parallel()

	all := apitest.Example(noon()).Events
	c := client(t, httpapi.Admin(example(), httpapi.Options{}), "")
	enough := errors.New("enough")

	for _, follow := range []bool{false, true} {
		var got []admin.Event

		keep := func(e admin.Event) error {
			got = append(got, e)

			return nil
		}

		if err := c.Events(t.Context(), admin.EventFilter{Follow: follow}, keep); err != nil {
			t.Errorf("Events() = %v", err)
		}

		if diff := cmp.Diff(all, got); diff != "" {
			t.Errorf("Events(follow: %v) (-want +got):\n%s", follow, diff)
		}

		got = nil
		filter := admin.EventFilter{Follow: follow, Since: 48100, Resume: true, Types: []string{"shard"}}

		if err := c.Events(t.Context(), filter, keep); err != nil || len(got) != 1 || got[0].Index != 48213 {
			t.Errorf("Events(%+v) = %v, %v, want the last", filter, got, err)
		}

		if err := c.Events(t.Context(), filter, func(admin.Event) error { return enough }); !errors.Is(err, enough) {
			t.Errorf("Events() = %v, want the error of the reader", err)
		}
	}

	private := client(t, httpapi.Admin(example(), httpapi.Options{Token: "t"}), "")
	if err := private.Events(t.Context(), admin.EventFilter{}, nil); !errors.Is(err, admin.ErrUnauthorized) {
		t.Errorf("Events() without a token = %v, want %v", err, admin.ErrUnauthorized)
	}

	strange := client(t, http.NotFoundHandler(), "")
	if err := strange.Events(t.Context(), admin.EventFilter{}, nil); !errors.Is(err, admin.ErrUnreachable) || !strings.Contains(err.Error(), "404") {
		t.Errorf("Events() of a stranger = %v, want %v", err, admin.ErrUnreachable)
	}
}
