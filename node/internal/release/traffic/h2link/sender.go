package h2link

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
)

// A link on which nothing arrives for pingAfter, and then for pingTimeout after a ping, is closed.
const (
	pingAfter   = 2 * time.Second
	pingTimeout = 8 * time.Second
)

const frameSize = 16 << 10

func linkProtocols() *http.Protocols {
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true) // the cluster's transport encrypts

	return p
}

func linkConfig() *http.HTTP2Config {
	return &http.HTTP2Config{
		MaxConcurrentStreams: 1 << 20, MaxReadFrameSize: frameSize, SendPingTimeout: pingAfter, PingTimeout: pingTimeout,
		// Streams that are not read must not use up the window of the connection.
		MaxReceiveBufferPerStream: 128 << 10, MaxReceiveBufferPerConnection: 1 << 30,
	}
}

// A Sender is the client's end of a link. Unlike a [http.Transport], it never repeats a request.
type Sender struct {
	conn    *http.ClientConn
	log     *slog.Logger
	buffers bufferPool
}

// NewSender starts to use a connection to a node that calls [Serve]. The caller must close the Sender.
func NewSender(ctx context.Context, conn net.Conn, log *slog.Logger) (*Sender, error) {
	t := &http.Transport{
		Protocols: linkProtocols(), HTTP2: linkConfig(), DisableCompression: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
	}

	client, err := t.NewClientConn(ctx, "http", "peer:80")
	if err != nil {
		_ = conn.Close()

		return nil, err
	}

	return &Sender{conn: client, log: log}, nil
}

// Close breaks the link.
func (l *Sender) Close() { _ = l.conn.Close() }

func linkURL(path, query string) *url.URL {
	return &url.URL{Scheme: "http", Host: "peer", Path: path, RawQuery: query}
}

func (l *Sender) post(ctx context.Context, path, query string) (*http.Response, error) {
	r := &http.Request{Method: http.MethodPost, URL: linkURL(path, query), Header: http.Header{}}

	return l.conn.RoundTrip(r.WithContext(ctx))
}

// Offer is like [link.Sender.Offer]. The peer states no terms.
func (l *Sender) Offer(ctx context.Context, back bool, accepted func(link.Terms)) error {
	resp, err := l.post(ctx, offerPath, fmt.Sprintf("back=%t", back))
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if resp.StatusCode == http.StatusOK {
		accepted(link.Terms{})
	}

	reason, err := io.ReadAll(io.LimitReader(resp.Body, frameSize))

	switch resp.StatusCode {
	case http.StatusOK:
		return err
	case http.StatusNotImplemented:
		return fmt.Errorf("%s: %w", bytes.TrimSpace(reason), segue.ErrUnsupported)
	default:
		return fmt.Errorf("%s: %w", bytes.TrimSpace(reason), segue.ErrRetry)
	}
}

// askToReconnect tells the peer's handlers of a cohort's requests that their clients should reconnect. It ignores errors,
// because a broken link also ends those requests.
func (l *Sender) askToReconnect(ctx context.Context, cohort string) {
	if resp, err := l.post(ctx, reconnectPath, "cohort="+cohort); err == nil {
		_ = resp.Body.Close()
	}
}

// RoundTrip implements [http.RoundTripper]. HTTP/2 has no upgrades, so the two bodies carry a hijacked connection.
func (l *Sender) RoundTrip(r *http.Request) (*http.Response, error) {
	carrier := r

	var input *io.PipeWriter

	if link.Upgrades(r) {
		carrier = r.Clone(r.Context())
		carrier.Header.Del("Connection")
		carrier.Header.Del("Upgrade")
		carrier.Body, input = io.Pipe()
	}

	resp, err := l.conn.RoundTrip(carrier)
	if err != nil {
		return nil, err
	}

	// While it waits for more of a request's body, the connection does not watch the context.
	if carrier.Body != nil {
		end := sync.OnceValue(resp.Body.Close) // each Close would credit the unread bytes to the link's window
		resp.Body = readCloser{resp.Body, closerFunc(end)}

		context.AfterFunc(r.Context(), func() { _ = end() })
	}

	if resp.Header.Get(hijackedHeader) == "" {
		return resp, nil
	}

	output := bufio.NewReader(resp.Body)

	inner, err := http.ReadResponse(output, r)
	if err != nil {
		_ = resp.Body.Close()

		return nil, fmt.Errorf("response on a hijacked connection: %w", err)
	}

	if inner.StatusCode == http.StatusSwitchingProtocols && input != nil {
		inner.Body = upgraded{Reader: output, Closer: resp.Body, input: input}
	} else {
		inner.Body = readCloser{inner.Body, resp.Body}
	}

	return inner, nil
}

type readCloser struct {
	io.Reader
	io.Closer
}

type closerFunc func() error

// Close implements [io.Closer].
func (f closerFunc) Close() error { return f() }

// upgraded is the body of a response with status 101.
type upgraded struct {
	io.Reader
	io.Closer

	input *io.PipeWriter
}

// Read implements [io.Reader]. The output ends only when the handler has closed the connection, whereas the proxy
// would take io.EOF for a half-close and wait for the client.
func (u upgraded) Read(p []byte) (int, error) {
	n, err := u.Reader.Read(p)
	if err != nil {
		return n, net.ErrClosed
	}

	return n, nil
}

// Write implements [io.Writer]. Input after the handler's close is dropped: an error would make the proxy discard the
// handler's last output.
func (u upgraded) Write(p []byte) (int, error) {
	_, _ = u.input.Write(p)

	return len(p), nil
}

// WriteTo implements [io.WriterTo], to spare the proxy a large buffer.
func (u upgraded) WriteTo(w io.Writer) (int64, error) { return relay(w, u) }

// ReadFrom implements [io.ReaderFrom], to spare the proxy a large buffer.
func (u upgraded) ReadFrom(r io.Reader) (int64, error) { return relay(u, r) }

// CloseWrite passes on the end of the client's input.
func (u upgraded) CloseWrite() error { return u.input.Close() }
