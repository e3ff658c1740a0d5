package httpapi_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

// The log records the actor and outcome of a change, even if the name has characters that are invalid in a header.
func TestChangesAreNoted(t *testing.T) {
	t.Parallel()

	var log bytes.Buffer

	srv := httptest.NewServer(httpapi.Admin(apitest.New(apitest.Example(time.Now())), httpapi.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}))
	defer srv.Close()

	for _, actor := range []string{"", "Zoë\n@laptop"} {
		c, err := admin.NewClient(admin.ClientConfig{Addr: srv.URL, Actor: actor})
		if err != nil {
			t.Fatal(err)
		}

		if _, err := c.Drain(t.Context(), "nobody"); err == nil {
			t.Error("a node that is not there was drained")
		}

		c.Close()
	}

	for _, want := range []string{
		`path=/v1/members/nobody/drain actor=api addr=127.0.0.1:`, `outcome=not_found`, `actor="Zoë\n@laptop"`,
	} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log has no %s:\n%s", want, &log)
		}
	}
}

// A crash during a change cannot hide it, and a request that is to be retried is announced once.
func TestChangesAreAnnouncedFirst(t *testing.T) {
	t.Parallel()

	var events []string

	b := apitest.New(apitest.Example(time.Now()))
	b.Fail(segue.ErrRetry, segue.ErrRetry)

	handler := httpapi.Admin(b, httpapi.Options{Announce: func(_ context.Context, event, _ string) error {
		events = append(events, fmt.Sprintf("%s after %d", event, len(b.Calls())))

		return nil
	}})

	srv := httptest.NewServer(handler)
	defer srv.Close()

	c, err := admin.NewClient(admin.ClientConfig{Addr: srv.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	for range 4 {
		_, _ = c.AllowRelease(t.Context(), "1.0.1")
	}

	srv.Close()

	if want := []string{"requested after 0", "allow_release after 3", "requested after 3", "allow_release after 4"}; !slices.Equal(events, want) {
		t.Errorf("the events are %q, want %q", events, want)
	}
}
