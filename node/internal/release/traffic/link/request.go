package link

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"reflect"
	"strings"

	"github.com/segue-cluster/segue/node/internal/release/hijack"
)

// A request is a client's request without its body, and what a handler can find out about its connection.
type request struct {
	Cohort    string `msgpack:"c"`
	SecondTry bool   `msgpack:"2,omitempty"`
	Gateway   bool   `msgpack:"g,omitempty"`
	Canceled  bool   `msgpack:"d,omitempty"` // the context is already done; opCancel may arrive after the handler has started

	Method   string      `msgpack:"m"`
	URI      string      `msgpack:"u"`
	Proto    string      `msgpack:"p"`
	Host     string      `msgpack:"h"`
	Header   http.Header `msgpack:"e"`
	Length   int64       `msgpack:"n,omitempty"`
	Encoding []string    `msgpack:"x,omitempty"`
	Trailer  http.Header `msgpack:"a,omitempty"`
	Close    bool        `msgpack:"z,omitempty"`
	Remote   string      `msgpack:"r"`
	Local    string      `msgpack:"l"`
	TLS      *TLSState   `msgpack:"t,omitempty"`

	Response http.Header `msgpack:"w,omitempty"` // the header that the server has set so far
	HTTP2    bool        `msgpack:"s,omitempty"` // the response is a stream of HTTP/2, even if the request asked for an upgrade
	Sendfile bool        `msgpack:"f,omitempty"` // io.ReaderFrom bypasses the response's buffers
	Body     bodyMode    `msgpack:"b,omitempty"`
}

// A bodyMode says when the client's node reads the body.
type bodyMode uint8

// The modes. They are part of the wire format.
const (
	noBody   bodyMode = iota
	eager             // at once
	onDemand          // when the handler does, because the first read sends "100 Continue"
)

func requestOf(w http.ResponseWriter, r *http.Request, c Cohort) *request {
	_, http1 := w.(http.Hijacker)
	_, sendfile := hijack.Conn(r.Context()).(io.ReaderFrom)

	q := &request{
		Cohort: c.ID, SecondTry: c.SecondTry, Gateway: c.Gateway, Canceled: r.Context().Err() != nil,
		Method: r.Method, URI: r.RequestURI, Proto: r.Proto, Host: r.Host, Header: r.Header,
		Length: r.ContentLength, Encoding: r.TransferEncoding, Trailer: r.Trailer, Close: r.Close,
		Remote: r.RemoteAddr, Local: LocalAddrOf(r), TLS: TLSStateOf(r.TLS),
		Response: w.Header(), HTTP2: !http1, Sendfile: sendfile && r.TLS == nil,
	}

	switch {
	case r.ContentLength == 0 && r.Trailer == nil:
	case expectsContinue(r):
		q.Body = onDemand
	default:
		q.Body = eager
	}

	return q
}

// expectsContinue reports whether the first read of a request's body may send "100 Continue".
func expectsContinue(r *http.Request) bool {
	if r.ProtoMajor == 1 {
		return r.ProtoMinor > 0 && r.Header.Get("Expect") != ""
	}

	// An HTTP/2 server removes the header, and notes it only in the body. Assuming it is correct, but costs a round trip.
	body := reflect.Indirect(reflect.ValueOf(r.Body))
	if body.Kind() != reflect.Struct {
		return true
	}

	expects := body.FieldByName("needsContinue")

	return expects.Kind() != reflect.Bool || expects.Bool()
}

// restore returns the request for a handler, without a body.
func (q *request) restore(ctx context.Context) (r *http.Request, err error) {
	r = &http.Request{
		Method: q.Method, RequestURI: q.URI, Proto: q.Proto, Host: q.Host, Header: q.Header, Body: http.NoBody,
		ContentLength: q.Length, TransferEncoding: q.Encoding, Trailer: q.Trailer, Close: q.Close, RemoteAddr: q.Remote,
	}
	r.ProtoMajor, r.ProtoMinor, _ = http.ParseHTTPVersion(q.Proto)

	if r.Header == nil {
		r.Header = http.Header{}
	}

	if q.Method == http.MethodConnect && !strings.HasPrefix(q.URI, "/") {
		r.URL = &url.URL{Host: q.URI}
	} else {
		r.URL, err = url.ParseRequestURI(q.URI)
	}

	if err == nil && q.TLS != nil {
		r.TLS, err = q.TLS.Restore()
	}

	return r.WithContext(context.WithValue(ctx, http.LocalAddrContextKey, AddrOf(q.Local))), err
}

// LocalAddrOf returns the address at which a request arrived, or "".
func LocalAddrOf(r *http.Request) string {
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		return local.String()
	}

	return ""
}

// AddrOf parses the address of a TCP or Unix socket.
func AddrOf(text string) net.Addr {
	if addr, err := netip.ParseAddrPort(text); err == nil {
		return net.TCPAddrFromAddrPort(addr)
	}

	return &net.UnixAddr{Net: "unix", Name: text}
}

// Upgrades reports whether r asks for another protocol. Some clients offer h2c with every request, which does not count.
func Upgrades(r *http.Request) bool {
	return !strings.EqualFold(cmp.Or(r.Header.Get("Upgrade"), "h2c"), "h2c")
}
