package hooks

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
)

func TestRequest(t *testing.T) {
	t.Parallel()

	want := admin.HookCall{Hook: admin.BeforeMove, Key: "k", Attempt: 1, Release: "2", Previous: "1"}
	retry := want
	retry.Attempt = 2 // its body is that of the first attempt
	file := filepath.Join(t.TempDir(), "token")
	authorization := make(chan string, 1)

	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var got admin.HookCall
		if err := json.NewDecoder(r.Body).Decode(&got); err != nil || got != want || r.Header.Get("Idempotency-Key") != want.Key {
			t.Errorf("call = %+v, %v with headers %v", got, err, r.Header)
		}

		if attempt := r.Header.Get(admin.HookAttemptHeader); attempt != "2" {
			t.Errorf("%s = %q, want 2", admin.HookAttemptHeader, attempt)
		}

		authorization <- r.Header.Get("Authorization")
	}))
	defer server.Close()

	for content, header := range map[string]string{"\uFEFFabc\r\n": "Bearer abc", "ann:pw\n": "Basic YW5uOnB3"} {
		if err := errors.Join(os.WriteFile(file, []byte(content), 0o600), Action{URL: server.URL}.run(t.Context(), retry, file)); err != nil {
			t.Fatal(err)
		}

		if got := <-authorization; got != header {
			t.Errorf("file %q gives %q, want %q", content, got, header)
		}
	}
}

func TestFailuresAreClassifiedAndRedacted(t *testing.T) {
	t.Parallel()

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, err := strconv.Atoi(r.URL.Query().Get("status"))
		if err != nil {
			panic(http.ErrAbortHandler)
		}

		w.Header().Set("Location", "/login?status=200")
		http.Error(w, "unknown token 5ecret", status)
	}))
	defer server.Close()

	for status, permanent := range map[string]bool{"302": true, "401": true, "409": false, "429": false, "503": false, "reset": false} {
		a := Action{URL: server.URL + "/5ecret?token=5ecret&status=" + status}

		err := a.run(t.Context(), admin.HookCall{}, "")
		if err == nil || errors.As(err, new(permanentError)) != permanent || strings.Contains(err.Error()+a.describe(), "5ecret") {
			t.Errorf("%s at %s: %v; want a redacted failure, permanent: %v", status, a.describe(), err, permanent)
		}
	}
}

func TestRetryAfter(t *testing.T) {
	t.Parallel()

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", "Sat, 26 Dec 2026 10:00:00 GMT")
		w.Header().Set("Retry-After", r.URL.Query().Get("after"))
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer server.Close()

	for header, want := range map[string]time.Duration{
		"30": 30 * time.Second, "Sat, 26 Dec 2026 10:02:00 GMT": 2 * time.Minute, "Sat, 26 Dec 2026 09:00:00 GMT": 0,
		"": 0, "-1": 0, "soon": 0, "99999999999999999999": 0,
	} {
		err := Action{URL: server.URL + "?after=" + url.QueryEscape(header)}.run(t.Context(), admin.HookCall{}, "")
		if busy, _ := errors.AsType[busyError](err); err == nil || busy.retryAfter != want {
			t.Errorf("Retry-After %q: %v, want a delay of %v", header, err, want)
		}
	}
}

func TestFunctionThatIgnoresItsDeadline(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithCancel(t.Context())
	stuck := Action{Func: func(context.Context, admin.HookCall) error {
		cancel()
		<-t.Context().Done()

		return nil
	}}

	if err := stuck.run(ctx, admin.HookCall{}, ""); !errors.Is(err, context.Canceled) {
		t.Errorf("run = %v, want %v", err, context.Canceled)
	}
}
