package httpapi_test

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/httpapi"
)

func TestNegotiatedProtocol(t *testing.T) {
	t.Parallel()

	secured := httptest.NewTLSServer(nil) // only its certificate and client are used
	defer secured.Close()

	client := secured.Client()
	client.Transport.(*http.Transport).ForceAttemptHTTP2 = true

	defer client.CloseIdleConnections()

	plain := &tls.Config{Certificates: secured.TLS.Certificates}
	perClient := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return plain, nil }}

	for name, tt := range map[string]struct {
		config  *tls.Config
		leaving bool
		want    string
	}{
		"serving":       {plain, false, "HTTP/2.0"},
		"leaving":       {plain, true, "HTTP/1.1"},
		"per client":    {perClient, false, "HTTP/2.0"},
		"own protocols": {&tls.Config{Certificates: plain.Certificates, NextProtos: []string{"http/1.1"}}, false, "HTTP/1.1"},
	} {
		base, _ := server(t, httpapi.ServeConfig{Handler: http.NotFoundHandler(), HTTP2: true, TLS: tt.config, Leaving: func() bool { return tt.leaving }})
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, strings.Replace(base, "http", "https", 1), http.NoBody)

		resp, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}

		resp.Body.Close()

		if resp.Proto != tt.want {
			t.Errorf("%s: got %s, want %s", name, resp.Proto, tt.want)
		}
	}
}
