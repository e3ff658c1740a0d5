package httpapi_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/httpapi"
)

// answerTo returns the response to a request on loopback. The client closes its socket at once if it is anonymous, so the
// server cannot find its user.
func answerTo(t *testing.T, h http.Handler, anonymous bool) *httptest.ResponseRecorder {
	t.Helper()

	ln, err := httpapi.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	fmt.Fprint(conn, "GET /v1/openapi.json HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer s3cret\r\n\r\n")

	if anonymous {
		conn.Close()
	}

	ctx, cancel := context.WithTimeout(t.Context(), soon)
	defer cancel()

	w := httptest.NewRecorder()
	once := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		defer cancel()

		h.ServeHTTP(w, r)
	})

	if err := httpapi.Serve(ctx, ln, httpapi.ServeConfig{Handler: once}); err != nil {
		t.Fatal(err)
	}

	return w
}

func TestOpenGatewayServesAnyUser(t *testing.T) {
	t.Parallel()

	if w := answerTo(t, httpapi.Gateway(&echo{}, httpapi.Options{AnyUser: true}), true); w.Code != http.StatusOK {
		t.Errorf("another user gets %d %.200s", w.Code, w.Body)
	}
}

func TestWithoutATokenLoopbackChecksTheUser(t *testing.T) {
	t.Parallel()

	for _, token := range []string{"", "s3cret"} {
		o := httpapi.Options{Token: token}

		for name, h := range map[string]http.Handler{"admin": httpapi.Admin(example(), o), "gateway": httpapi.Gateway(&echo{}, o)} {
			for _, anonymous := range []bool{false, true} {
				status, text := http.StatusOK, "openapi"
				if anonymous && token == "" {
					status, text = http.StatusForbidden, "start the node with a token"
				}

				if w := answerTo(t, h, anonymous); w.Code != status || !strings.Contains(w.Body.String(), text) {
					t.Errorf("%s with token %q, anonymous %t: %d %.200s, want %d", name, token, anonymous, w.Code, w.Body, status)
				}
			}
		}
	}
}
