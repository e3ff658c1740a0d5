package traffic_test

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
	"github.com/segue-cluster/segue/node/internal/release/traffic"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

// linkedTo returns a splitter without TLS that passes all clients to a node with the given gateway, which may be nil.
func linkedTo(t *testing.T, gateway *traffic.Gateway) *traffic.Splitter {
	t.Helper()

	application := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the application's server got a request") })
	receiver := &traffic.Receiver{Enabled: true, Fit: func() error { return nil }, Budget: mux.Budget{Bytes: fullBudget}, Gateway: gateway}
	receiver.Open(t.Context(), t.Context(), &http.Server{}, application)

	linked := make(signalWriter, 1)
	splitter := traffic.NewSplitter(t.Context(), &http.Server{}, application, hijack.NewTracker(), traffic.Config{
		Budget: fullBudget, Log: slog.New(slog.NewTextHandler(linked, nil)),
		Split: func() (traffic.Split, <-chan struct{}) {
			return traffic.Split{Own: "old", From: "old", To: "new", Percent: 100, Peers: []traffic.Peer{{Inc: 1, Release: "new"}}}, nil
		},
		Dial: func(context.Context, segue.NodeID) (net.Conn, error) {
			near, far := net.Pipe()
			go receiver.Serve(t.Context(), far, segue.NodeID{})

			return near, nil
		},
	})

	go splitter.Run(t.Context())

	<-linked

	return splitter
}

func TestOnlyAGatewayThatWouldAcceptAClientGetsIt(t *testing.T) {
	t.Parallel()

	servers, clients := policies(t)
	surface := httpapi.Surface{httpapi.AspectMessage.Key("k", "h"): {}, httpapi.AspectReply.Key("k", "h"): {}}

	gatewayWith := func(c *tls.Config) *traffic.Gateway {
		return &traffic.Gateway{TLS: c, Surface: surface, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, "passed")
		})}
	}

	for _, tt := range []struct {
		name, client string
		own          *tls.Config
		other        *traffic.Gateway
		want         string
	}{
		{"no gateway", "anonymous", servers["open"], nil, ""},
		{"no checks", "anonymous", servers["open"], gatewayWith(servers["open"]), "passed"},
		{"certificate is missing", "anonymous", servers["open"], gatewayWith(servers["any"]), ""},
		{"known authority", "ada", servers["any"], gatewayWith(servers["optional A"]), "passed"},
		{"unknown authority", "bob", servers["any"], gatewayWith(servers["optional A"]), ""},
	} {
		splitter := linkedTo(t, tt.other)
		port := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if pass := splitter.Detour(&traffic.Gateway{TLS: tt.own}, r, httpapi.Need{Kind: "k", Handler: "h"}); pass != nil {
				pass(w, r)
			}
		}))
		port.TLS = tt.own
		port.StartTLS()

		if got := visit(t, port.URL, clients[tt.client]); got.status != http.StatusOK || got.body != tt.want {
			t.Errorf("%s: got %+v, want %q", tt.name, got, tt.want)
		}

		port.Close()
	}
}
