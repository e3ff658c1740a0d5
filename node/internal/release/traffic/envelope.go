package traffic

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/segue-cluster/segue/internal/wire"
)

// The requests on a link, and their headers. They are part of the wire format.
const (
	offerPath     = "/offer"
	requestPath   = "/request"
	reconnectPath = "/reconnect"

	envelopeHeader = "Segue-Envelope"
	hijackedHeader = "Segue-Hijacked"
	duplexHeader   = "Segue-Duplex"
)

// enclosedHeaders are those that a reverse proxy or HTTP/2 would drop, change or act on.
var enclosedHeaders = [...]string{
	"Connection", "Expect", "Forwarded", "Keep-Alive", "Proxy-Authorization", "Te", "Upgrade", "Content-Length", "Http2-Settings",
	"X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", envelopeHeader,
}

// An envelope holds the parts of a client's request that would not survive the link. Unknown fields are ignored.
type envelope struct {
	Cohort string      `msgpack:"c"`
	Remote string      `msgpack:"r"`
	Local  string      `msgpack:"l"`
	Host   string      `msgpack:"h"`
	URI    string      `msgpack:"u"`
	Proto  string      `msgpack:"p"`
	Length int64       `msgpack:"n"`
	Header http.Header `msgpack:"e"`
	TLS    *tlsState   `msgpack:"t"`
}

// tlsState is a [tls.ConnectionState]. Each chain is a concatenation of DER certificates.
type tlsState struct {
	Version    uint16   `msgpack:"v"`
	Cipher     uint16   `msgpack:"c"`
	Curve      uint16   `msgpack:"k"`
	Resumed    bool     `msgpack:"r"`
	ECH        bool     `msgpack:"e"`
	Protocol   string   `msgpack:"p"`
	ServerName string   `msgpack:"s"`
	Unique     []byte   `msgpack:"u"`
	Presented  []byte   `msgpack:"x"`
	Verified   [][]byte `msgpack:"y"`
}

// seal returns the envelope of a client's request as the value of a header.
func seal(r *http.Request, cohort string) (string, error) {
	e := envelope{
		Cohort: cohort, Remote: r.RemoteAddr, Host: r.Host, URI: r.RequestURI, Proto: r.Proto, Length: r.ContentLength,
		Header: http.Header{},
	}

	if local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		e.Local = local.String()
	}

	for _, name := range enclosedHeaders {
		if values, ok := r.Header[name]; ok {
			e.Header[name] = values
		}
	}

	if !upgrades(r) {
		e.Header.Del("Upgrade")
	}

	if s := r.TLS; s != nil {
		e.TLS = &tlsState{
			Version: s.Version, Cipher: s.CipherSuite, Curve: uint16(s.CurveID), Resumed: s.DidResume, ECH: s.ECHAccepted,
			Protocol: s.NegotiatedProtocol, ServerName: s.ServerName, Unique: s.TLSUnique, Presented: concatenate(s.PeerCertificates),
		}

		for _, chain := range s.VerifiedChains {
			e.TLS.Verified = append(e.TLS.Verified, concatenate(chain))
		}
	}

	b, err := wire.AppendState(nil, &e) // headers need not be UTF-8

	return base64.StdEncoding.EncodeToString(b), err
}

func concatenate(chain []*x509.Certificate) (der []byte) {
	for _, c := range chain {
		der = append(der, c.Raw...)
	}

	return der
}

// unseal returns the client's request that a request on a link carries, and the ID of its cohort.
func unseal(carrier *http.Request) (r *http.Request, cohort string, err error) {
	var e envelope

	b, err := base64.StdEncoding.DecodeString(carrier.Header.Get(envelopeHeader))
	if err == nil {
		err = wire.UnmarshalOpen(b, &e, wire.Limits{Bytes: maxHeaderBytes, Elements: maxHeaderBytes, AnyText: true})
	}

	if err != nil {
		return nil, "", fmt.Errorf("header %s: %w", envelopeHeader, err)
	}

	r = carrier.WithContext(context.WithValue(carrier.Context(), http.LocalAddrContextKey, addrOf(e.Local)))
	r.RemoteAddr = e.Remote
	r.Host = e.Host
	r.RequestURI = e.URI
	r.ContentLength = e.Length
	r.Proto = e.Proto

	major, minor, _ := http.ParseHTTPVersion(e.Proto)
	r.ProtoMajor, r.ProtoMinor = major, minor

	if e.Length == 0 {
		r.Body = http.NoBody // the carrier's body, if any, is the input of an upgraded connection
	}

	for _, name := range enclosedHeaders {
		delete(r.Header, name)
	}

	maps.Copy(r.Header, e.Header)

	var badURI, badTLS error

	r.URL, badURI = url.ParseRequestURI(e.URI)
	if e.TLS != nil {
		r.TLS, badTLS = e.TLS.restore()
	}

	return r, e.Cohort, errors.Join(badURI, badTLS)
}

func (s *tlsState) restore() (*tls.ConnectionState, error) {
	presented, err := x509.ParseCertificates(s.Presented)
	state := &tls.ConnectionState{
		HandshakeComplete: true, Version: s.Version, CipherSuite: s.Cipher, CurveID: tls.CurveID(s.Curve), DidResume: s.Resumed,
		ECHAccepted: s.ECH, NegotiatedProtocol: s.Protocol, ServerName: s.ServerName, TLSUnique: s.Unique, PeerCertificates: presented,
	}

	for _, der := range s.Verified {
		chain, invalid := x509.ParseCertificates(der)
		state.VerifiedChains = append(state.VerifiedChains, chain)
		err = errors.Join(err, invalid)
	}

	return state, err
}

// addrOf parses the address of a TCP or Unix socket.
func addrOf(text string) net.Addr {
	if addr, err := netip.ParseAddrPort(text); err == nil {
		return net.TCPAddrFromAddrPort(addr)
	}

	return &net.UnixAddr{Net: "unix", Name: text}
}
