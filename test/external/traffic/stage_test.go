package traffic_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/h2c" //nolint:staticcheck // services still use it

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const (
	oldRelease = "1.0.0"
	newRelease = "1.0.1"
)

// A target is a node's HTTP server, and the way to speak to it.
type target struct {
	addr  string
	tls   *tls.Config // nil without TLS
	http1 bool
}

func (to target) url(path string) string {
	if to.tls != nil {
		return "https://" + to.addr + path
	}

	return "http://" + to.addr + path
}

func (to target) httpClient(t *testing.T) *http.Client {
	t.Helper()

	transport := &http.Transport{TLSClientConfig: to.tls.Clone(), Protocols: &http.Protocols{}, DisableCompression: true}
	transport.Protocols.SetHTTP1(to.http1)
	transport.Protocols.SetHTTP2(!to.http1)
	transport.Protocols.SetUnencryptedHTTP2(!to.http1)
	t.Cleanup(transport.CloseIdleConnections)

	return &http.Client{Transport: transport}
}

// A setup makes a server accept HTTP/2. It returns the TLS configuration of its clients, if any.
type setup func(*http.Server) *tls.Config

func withTLS(server *http.Server) *tls.Config {
	donor := httptest.NewTLSServer(nil) // for its certificate
	defer donor.Close()

	server.TLSConfig = &tls.Config{Certificates: donor.TLS.Certificates}
	roots := x509.NewCertPool()
	roots.AddCert(donor.Certificate())

	return &tls.Config{RootCAs: roots}
}

func withH2C(server *http.Server) *tls.Config {
	server.Protocols = &http.Protocols{}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)

	return nil
}

func withH2CHandler(server *http.Server) *tls.Config {
	server.Handler = h2c.NewHandler(server.Handler, &http2.Server{}) //nolint:staticcheck // services still use it

	return nil
}

// A stage is a rollout that is held at 50%, with one node of each release.
type stage struct {
	nodes   map[string]target // by release
	clients map[string]string // by release: the address of a client that belongs to it
}

func holdStage(t *testing.T, configure setup, handler func(release string) http.Handler) *stage {
	t.Helper()

	s := &stage{nodes: map[string]target{}, clients: map[string]string{}}
	cluster := testcluster.NewLoopback(t)
	get := node.Query("get", func(*node.Turn, *struct{ N int }, struct{}) (struct{}, error) { return struct{}{}, nil })

	for _, release := range []string{oldRelease, newRelease} {
		mux := http.NewServeMux()
		mux.Handle("/", handler(release))
		mux.HandleFunc("/release", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, release) })

		server := &http.Server{Addr: fleettest.Addr(t), Handler: mux}
		s.nodes[release] = target{addr: server.Addr, tls: configure(server), http1: true}

		cluster.WaitReady(cluster.LaunchWith(node.Config{
			Release: release, Shards: 2, Rollout: node.RolloutPolicy{Traffic: true},
			Kinds: []node.Kind{node.NewKind(schema.MustDefine[struct{ N int }]("counter", 1), get)},
		}, testcluster.NodeOptions{Server: server}))
	}

	cluster.Eventually(func() error {
		_, err := cluster.Node(0).Admin().StartRollout(t.Context(),
			admin.StartRequest{To: newRelease, Stages: []int{50, 100}, StageMS: admin.StageHold, RequestID: "stage"})

		return err
	})

	via := s.nodes[oldRelease].httpClient(t)
	cluster.Eventually(func() error { return s.findClients(t.Context(), via) })

	return s
}

// findClients returns nil once both nodes agree on a client of each release.
func (s *stage) findClients(ctx context.Context, via *http.Client) error {
	clear(s.clients)

	for i := range 20 {
		addr, releases := fmt.Sprint("192.0.2.", i), map[string]string{}

		for _, to := range s.nodes {
			resp, err := fleet.Get(ctx, via, to.url("/release"), "X-Forwarded-For", addr)
			if err != nil {
				return err
			}

			releases[string(resp.Body)] = addr
		}

		for release := range releases {
			if len(releases) == 1 {
				s.clients[release] = addr
			}
		}
	}

	if len(s.clients) < len(s.nodes) {
		return fmt.Errorf("the nodes agree only on the clients %v", s.clients)
	}

	return nil
}
