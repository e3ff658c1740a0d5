package node_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// The ports for operators and for other languages speak TLS, and go on with a certificate
// that is renewed, but not with one that is broken.
func TestCertificate(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	certFile, keyFile := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	first := certify(t, certFile, keyFile)

	var log testcluster.Log

	cfg, err := node.LoadConfig([]string{
		"--cookie-file", testcluster.NewCookieFile(t), "--admin", "127.0.0.1:0", "--gateway", "127.0.0.1:0", "--ops", "127.0.0.1:0",
		"--tls-cert-file", certFile, "--tls-key-file", keyFile,
	}, nil, &log)
	if err != nil {
		t.Fatal(err)
	}

	cfg.Kinds, cfg.Data = []node.Kind{counterKind()}, "127.0.0.1:0"
	cfg.Bind = "127.0.0.1:0"
	c := newLoopbackNodes(t, cfg)
	n := c.Node(0)

	ask := func(addr string, roots *x509.CertPool) error {
		client, err := admin.NewClient(admin.ClientConfig{Addr: addr, Roots: roots})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()

		_, err = client.Version(c.ctx)

		return err
	}
	adminAddr := "https://" + n.Addrs().Admin

	if err := ask(adminAddr, first); err != nil {
		t.Errorf("a client that knows the certificate: %v", err)
	}

	if err := ask(adminAddr, x509.NewCertPool()); !errors.As(err, new(*tls.CertificateVerificationError)) {
		t.Errorf("a client that does not know it: %v", err)
	}

	if err := ask(n.Addrs().Admin, nil); err == nil || !strings.Contains(err.Error(), "prefix the address with https://") {
		t.Errorf("a client without TLS: %v", err)
	}

	web := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: first}}}
	defer web.CloseIdleConnections()

	resp, err := web.Post("https://"+n.Addrs().Gateway+"/v1/call/counter/1/add", "application/json", strings.NewReader(`{"By":1}`)) //nolint:noctx // it has an end
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("a call = %+v, %v", resp, err)
	}

	_ = resp.Body.Close()

	if err := os.WriteFile(certFile, []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}

	cfg.AgeCertificate()

	if err := ask(adminAddr, first); err != nil || !log.Has("keeping the previous one", "failed to find any PEM data") {
		t.Errorf("with a broken file: %v, want the former certificate and a line of the log", err)
	}

	second := certify(t, certFile, keyFile)

	cfg.AgeCertificate()

	if err := ask(adminAddr, second); err != nil {
		t.Errorf("after it was renewed: %v", err)
	}
}

// certify writes a certificate for loopback, and returns a pool that trusts it.
func certify(t *testing.T, certFile, keyFile string) *x509.CertPool {
	t.Helper()

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true,
	}

	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}

	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}

	roots := x509.NewCertPool()

	for _, f := range []struct {
		path, kind string
		der        []byte
	}{{certFile, "CERTIFICATE", cert}, {keyFile, "PRIVATE KEY", secret}} {
		text := pem.EncodeToMemory(&pem.Block{Type: f.kind, Bytes: f.der})
		roots.AppendCertsFromPEM(text)

		if err := os.WriteFile(f.path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	return roots
}
