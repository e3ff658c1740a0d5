package h2link

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"

	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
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
	Cohort string         `msgpack:"c"`
	Remote string         `msgpack:"r"`
	Local  string         `msgpack:"l"`
	Host   string         `msgpack:"h"`
	URI    string         `msgpack:"u"`
	Proto  string         `msgpack:"p"`
	Length int64          `msgpack:"n"`
	Header http.Header    `msgpack:"e"`
	TLS    *link.TLSState `msgpack:"t"`
}

// seal returns the envelope of a client's request as the value of a header.
func seal(r *http.Request, cohort string) (string, error) {
	e := envelope{
		Cohort: cohort, Remote: r.RemoteAddr, Host: r.Host, URI: r.RequestURI, Proto: r.Proto, Length: r.ContentLength,
		Header: http.Header{}, Local: link.LocalAddrOf(r), TLS: link.TLSStateOf(r.TLS),
	}

	for _, name := range enclosedHeaders {
		if values, ok := r.Header[name]; ok {
			e.Header[name] = values
		}
	}

	if !link.Upgrades(r) {
		e.Header.Del("Upgrade")
	}

	b, err := wire.AppendState(nil, &e) // headers need not be UTF-8

	return base64.StdEncoding.EncodeToString(b), err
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

	r = carrier.WithContext(context.WithValue(carrier.Context(), http.LocalAddrContextKey, link.AddrOf(e.Local)))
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
		r.TLS, badTLS = e.TLS.Restore()
	}

	return r, e.Cohort, errors.Join(badURI, badTLS)
}
