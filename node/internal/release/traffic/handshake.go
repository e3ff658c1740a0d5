package traffic

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
)

var (
	errNoCertificate = errors.New("the peer's server requires a client certificate")
	// A handler that checks certificates or tokens itself would refuse a client that either release alone serves.
	errOtherRequest = errors.New("the two servers ask for different client certificates")
	errNoHello      = errors.New("the client's hello cannot be repeated for GetConfigForClient")
)

// securityOf classifies a server's TLSConfig, which may be nil.
func securityOf(c *tls.Config) link.Security {
	switch {
	case c == nil:
		return link.Plaintext
	case c.ClientAuth == tls.NoClientCert && c.GetConfigForClient == nil && c.VerifyConnection == nil:
		return link.Encrypted
	}

	return link.Authenticated
}

// Admit implements [link.Host], with the checks of crypto/tls in their order. The sender has proved that the client holds the key.
func (in *inbound) Admit(ctx context.Context, h *link.Handshake) (_ *link.TLSState, err error) {
	defer refuseOnPanic(&err)

	base, cancel := context.WithCancel(in.base) // callbacks may need its values
	defer cancel()

	stop := context.AfterFunc(ctx, cancel)
	defer stop()

	c := in.tls
	if h.Gateway {
		c = in.Gateway.TLS
	}

	c, err = configFor(base, c, h) //nolint:contextcheck // see above
	if err != nil {
		return nil, err
	}

	state, err := h.State.Restore()
	if err != nil {
		return nil, err
	}

	state.VerifiedChains, err = verifyClient(c, state.PeerCertificates, h.Asked)
	if err == nil && c.VerifyConnection != nil {
		first := *state
		first.DidResume = false // this server has not checked the session before
		err = c.VerifyConnection(first)
	}

	return link.TLSStateOf(state), err
}

// refuseOnPanic, if deferred, turns the panic of a TLS callback into an error. One may expect the client's own socket or keys.
func refuseOnPanic(err *error) {
	if v := recover(); v != nil { //nolint:revive // the callers defer this function
		*err = fmt.Errorf("a callback of TLSConfig panicked: %v", v)
	}
}

// verifyClient checks the certificates that a client has presented to another server, and returns their verified chains.
func verifyClient(c *tls.Config, presented []*x509.Certificate, asked []byte) (chains [][]*x509.Certificate, err error) {
	switch anonymous := len(presented) == 0; {
	case anonymous && c.ClientAuth == tls.NoClientCert:
		return nil, nil
	case anonymous && (c.ClientAuth == tls.RequireAnyClientCert || c.ClientAuth == tls.RequireAndVerifyClientCert):
		return nil, errNoCertificate
	case c.ClientAuth == tls.NoClientCert, anonymous && !bytes.Equal(asked, certificateRequest(c)):
		return nil, errOtherRequest
	case !anonymous && c.ClientAuth >= tls.VerifyClientCertIfGiven:
		options := x509.VerifyOptions{
			Roots: c.ClientCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		}
		if c.Time != nil {
			options.CurrentTime = c.Time()
		}

		for _, intermediate := range presented[1:] {
			options.Intermediates.AddCert(intermediate)
		}

		chains, err = presented[0].Verify(options)
	}

	if err != nil || c.VerifyPeerCertificate == nil {
		return chains, err
	}

	raw := make([][]byte, len(presented))
	for i, certificate := range presented {
		raw[i] = certificate.Raw
	}

	return chains, c.VerifyPeerCertificate(raw, chains)
}

// certificateRequest returns a digest of the authorities that a server names to its clients, or nil if it asks for no certificate.
func certificateRequest(c *tls.Config) []byte {
	if c.ClientAuth == tls.NoClientCert {
		return nil
	}

	names := cmp.Or(c.ClientCAs, x509.NewCertPool()).Subjects() //nolint:staticcheck // crypto/tls sends exactly these
	slices.SortFunc(names, bytes.Compare)
	sum := sha256.Sum256(slices.Concat(names...))

	return sum[:]
}

// configFor returns the configuration that a server chooses for a client. Only crypto/tls can make a ClientHelloInfo with a
// context, so it begins a handshake in memory.
func configFor(ctx context.Context, c *tls.Config, h *link.Handshake) (chosen *tls.Config, err error) {
	if c.GetConfigForClient == nil {
		return c, nil
	}

	near, far := net.Pipe()
	defer far.Close()

	client := &tls.Config{ServerName: "peer", MinVersion: h.State.Version, MaxVersion: h.State.Version}
	if h.State.Protocol != "" {
		client.NextProtos = []string{h.State.Protocol}
	}

	go func() {
		defer near.Close()

		_ = tls.Client(near, client).HandshakeContext(ctx) // the server aborts it
	}()

	choose := func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		hello.ServerName = h.State.ServerName
		chosen, err = c.GetConfigForClient(hello)

		return nil, net.ErrClosed
	}

	err = errNoHello
	_ = tls.Server(clientConn{far, h}, &tls.Config{GetConfigForClient: choose}).HandshakeContext(ctx) // choose has the result

	return cmp.Or(chosen, c), err
}

// A clientConn has the addresses of a client's connection.
type clientConn struct {
	net.Conn

	of *link.Handshake
}

// LocalAddr implements [net.Conn].
func (c clientConn) LocalAddr() net.Addr { return link.AddrOf(c.of.Local) }

// RemoteAddr implements [net.Conn].
func (c clientConn) RemoteAddr() net.Addr { return link.AddrOf(c.of.Remote) }
