package traffic_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// issue returns a certificate with its chain. Without a parent, it is a root.
func issue(t *testing.T, name string, parent *tls.Certificate, usage ...x509.ExtKeyUsage) *tls.Certificate {
	t.Helper()

	public, private, err := ed25519.GenerateKey(rand.Reader)
	fleettest.Must(t, err)

	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, ExtKeyUsage: usage,
	}
	if parent == nil {
		parent = &tls.Certificate{Leaf: template, PrivateKey: private}
	}

	der, err := x509.CreateCertificate(rand.Reader, template, parent.Leaf, public, parent.PrivateKey)
	fleettest.Must(t, err)

	leaf, err := x509.ParseCertificate(der)
	fleettest.Must(t, err)

	return &tls.Certificate{Certificate: append([][]byte{der}, parent.Certificate...), PrivateKey: private, Leaf: leaf}
}

// identify answers with the request's body and what it knows of the client.
func identify(w http.ResponseWriter, r *http.Request) {
	io.Copy(w, r.Body)

	if r.TLS == nil {
		return
	}

	for i, chain := range append([][]*x509.Certificate{r.TLS.PeerCertificates}, r.TLS.VerifiedChains...) {
		for _, c := range chain {
			fmt.Fprint(w, i, c.Subject)
		}
	}
}

// visit sends a request on a new connection. The answer is zero if the handshake fails.
func visit(t *testing.T, url string, certificate *tls.Certificate) answer {
	t.Helper()

	config := &tls.Config{InsecureSkipVerify: true, ServerName: "rooms.example", CurvePreferences: []tls.CurveID{tls.X25519}}
	if certificate != nil {
		config.Certificates = []tls.Certificate{*certificate}
	}

	r, err := http.NewRequestWithContext(fleettest.Context(t, fleettest.Timeout), http.MethodPost, url, strings.NewReader("body"))
	fleettest.Must(t, err)

	resp, err := (&http.Transport{TLSClientConfig: config, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return answer{}
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	fleettest.Must(t, err)

	return answer{status: resp.StatusCode, release: resp.Header.Get("Release"), body: string(body)}
}

// policies returns servers' configurations and clients' certificates, by name.
func policies(t *testing.T) (servers map[string]*tls.Config, clients map[string]*tls.Certificate) {
	t.Helper()

	own := issue(t, "server", nil)
	a, b := issue(t, "A", nil), issue(t, "B", nil)
	team := issue(t, "team", a)
	clients = map[string]*tls.Certificate{
		"anonymous": nil, "ada": issue(t, "ada", team), "bob": issue(t, "bob", b), "a server": issue(t, "web", a, x509.ExtKeyUsageServerAuth),
	}

	server := func(mode tls.ClientAuthType, roots ...*tls.Certificate) *tls.Config {
		c := &tls.Config{Certificates: []tls.Certificate{*own}, ClientAuth: mode, ClientCAs: x509.NewCertPool()}
		for _, root := range roots {
			c.ClientCAs.AddCert(root.Leaf)
		}

		return c
	}

	const strict = tls.RequireAndVerifyClientCert

	servers = map[string]*tls.Config{
		"plaintext": nil, "open": server(tls.NoClientCert), "request": server(tls.RequestClientCert), "any": server(tls.RequireAnyClientCert),
		"optional A": server(tls.VerifyClientCertIfGiven, a), "optional B": server(tls.VerifyClientCertIfGiven, b),
		"A": server(strict, a), "team and B": server(strict, team, b), "later": server(strict, a),
		"revokes": server(strict, a, b), "closed": server(tls.NoClientCert), "by name": server(tls.NoClientCert),
	}

	servers["later"].Time = func() time.Time { return time.Now().Add(2 * time.Hour) }
	servers["closed"].VerifyConnection = func(tls.ConnectionState) error { panic("closed") }
	servers["revokes"].VerifyPeerCertificate = func(_ [][]byte, chains [][]*x509.Certificate) error {
		return map[string]error{"ada": errors.New("revoked")}[chains[0][0].Subject.CommonName]
	}
	servers["by name"].GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if hello.ServerName != "rooms.example" || !hello.Conn.RemoteAddr().(*net.TCPAddr).IP.IsLoopback() {
			return servers["open"], nil
		}

		return servers["optional B"], hello.Context().Err()
	}

	return servers, clients
}

// securePair returns a pair that wants to pass every client, once the offer is answered.
func securePair(t *testing.T, old, next *tls.Config) *pair {
	t.Helper()

	p := newPairWith(t, identify, next, func(s *httptest.Server) {
		s.TLS, s.Config.ErrorLog = old, slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	})

	return p.offerAll(t)
}

// offerAll gives every client to the new release, and waits for the answer to the offer.
func (p *pair) offerAll(t *testing.T) *pair {
	t.Helper()
	p.share(100)

	select {
	case <-p.logged:
	case <-time.After(fleettest.Timeout):
		t.Fatal("the offer got no answer")
	}

	return p
}

// The reference is crypto/tls, on each server alone.
func TestPassingNeitherAdmitsNorFailsAClient(t *testing.T) {
	t.Parallel()

	servers, clients := policies(t)
	alone := map[[2]string]answer{}

	for name, config := range servers {
		p := newPairWith(t, identify, nil, func(s *httptest.Server) {
			s.TLS, s.Config.ErrorLog = config, slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
		})

		for client, certificate := range clients {
			alone[[2]string{name, client}] = visit(t, p.URL, certificate)
		}
	}

	check := func(t *testing.T, old, next string) {
		t.Helper()

		p := securePair(t, servers[old], servers[next])

		for client, certificate := range clients {
			here, there := alone[[2]string{old, client}], alone[[2]string{next, client}]
			there.release = "new"

			known := func(a answer) bool { return strings.Contains(a.body, "CN=") }
			mayPass := here.status != 0 && there.status != 0 && (known(there) || !known(here))
			mayPass = mayPass && (old != "plaintext" || next == old)
			mustPass := mayPass && (old == next || (known(here) && known(there)))

			if got := visit(t, p.URL, certificate); (got != here || mustPass) && (got != there || !mayPass) {
				t.Errorf("%s got %+v; the old release alone gives %+v, and the new one %+v", client, got, here, there)
			}
		}
	}

	for old := range servers {
		for next := range servers {
			t.Run(old+" to "+next, func(t *testing.T) {
				t.Parallel()
				check(t, old, next)
			})
		}
	}
}

func TestHandshakeIsCheckedOncePerConnection(t *testing.T) {
	t.Parallel()

	var checks atomic.Int64

	p := securePair(t, &tls.Config{}, &tls.Config{VerifyConnection: func(tls.ConnectionState) error {
		if checks.Add(1) > 1 {
			return errors.New("revoked")
		}

		return nil
	}})
	p.Client().Transport.(*http.Transport).MaxConnsPerHost = 1

	for _, want := range []string{"new", "old"} {
		for range 3 {
			if got := p.send(http.MethodPost, "/", "body", nil); got.release != want || got.body != "body" {
				t.Errorf("got %+v, want the %s release", got, want)
			}
		}

		p.Client().CloseIdleConnections()
	}

	if got := checks.Load(); got != 2 {
		t.Errorf("two connections were checked %d times", got)
	}
}
