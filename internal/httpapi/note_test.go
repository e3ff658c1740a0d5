package httpapi_test

import (
	"bytes"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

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
