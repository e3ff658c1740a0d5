package h2link

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

// Pass is like [link.Sender.Pass]. It returns [segue.ErrUnsupported] for a request that HTTP/2 cannot carry, and for a second try,
// which the peer's gates would count as one more 404.
func (l *Sender) Pass(w http.ResponseWriter, r *http.Request, c link.Cohort) (sent bool, err error) {
	if c.SecondTry || r.Method == http.MethodConnect || (link.Upgrades(r) && r.ContentLength != 0) {
		return false, segue.ErrUnsupported
	}

	sealed, err := seal(r, c.ID)
	if err != nil {
		return false, err
	}

	if l.conn.Err() != nil {
		return false, mux.ErrBroken
	}

	stop := context.AfterFunc(c.Asked, func() { l.askToReconnect(r.Context(), c.ID) })
	defer stop()

	limits := &deadlines{client: http.NewResponseController(w)}
	if server, ok := r.Context().Value(http.ServerContextKey).(*http.Server); ok {
		limits.read, limits.write = server.ReadTimeout, server.WriteTimeout
	}

	limits.suspendWrite()

	defer limits.release()

	proxy := httputil.ReverseProxy{
		Transport: l, BufferPool: &l.buffers, ErrorLog: slog.NewLogLogger(l.log.Handler(), slog.LevelDebug),
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL = linkURL(requestPath, "")
			p.Out.Host = ""
			p.Out.Trailer = p.In.Trailer // filled at the end of the body
			p.Out.Header.Del("Expect")
			p.Out.Header.Set(envelopeHeader, sealed)

			if !link.Upgrades(r) {
				p.Out.Header.Del("Connection")
				p.Out.Header.Del("Upgrade")
			}

			if p.Out.Body != nil {
				p.Out.Body = limits.upload(p.Out.Body)
			}
		},
		ModifyResponse: func(resp *http.Response) error {
			prepareResponse(w, resp)

			if resp.StatusCode == http.StatusSwitchingProtocols {
				w.Header().Del("Connection") // "close", from a server that sheds connections, would void the upgrade
			} else {
				resp.Body = limits.download(resp.Body)
			}

			return nil
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, failure error) { err = failure },
	}
	proxy.ServeHTTP(w, r)

	return true, err
}

// prepareResponse makes the client's server treat a response as the handler's own server would have.
func prepareResponse(w http.ResponseWriter, resp *http.Response) {
	if len(resp.Trailer) > 0 {
		resp.Header.Del("Content-Length") // HTTP/1.1 has trailers only after chunks
	}

	w.Header()["Content-Type"] = nil // prevent sniffing: the receiver has already detected the type, unless the handler forbade that

	if resp.Header.Get(duplexHeader) != "" {
		resp.Header.Del(duplexHeader)

		_ = http.NewResponseController(w).EnableFullDuplex() // both protocols support it
	}
}

// deadlines applies a server's timeouts to each read and write of a passed request. The limits for the whole request
// are left to the receiver, where the handler can change them.
type deadlines struct {
	read, write time.Duration

	mu     sync.Mutex               // the link may read the body while the handler returns
	client *http.ResponseController // nil once it has returned
}

type readerFunc func([]byte) (int, error)

// Read implements [io.Reader].
func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func (d *deadlines) upload(body io.ReadCloser) io.ReadCloser {
	ended := false // a read deadline after the end of the body would cancel the request's context

	return readCloser{Closer: body, Reader: readerFunc(func(p []byte) (int, error) {
		if !ended {
			d.extendRead()
		}

		n, err := body.Read(p)
		ended = err != nil

		return n, err
	})}
}

func (d *deadlines) download(body io.ReadCloser) io.ReadCloser {
	if d.write <= 0 {
		return body
	}

	return readCloser{Closer: body, Reader: readerFunc(func(p []byte) (int, error) {
		d.suspendWrite()

		n, err := body.Read(p)
		_ = d.client.SetWriteDeadline(time.Now().Add(d.write))

		return n, err
	})}
}

func (d *deadlines) suspendWrite() {
	if d.write > 0 {
		_ = d.client.SetWriteDeadline(time.Time{})
	}
}

func (d *deadlines) extendRead() {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.client != nil && d.read > 0 {
		_ = d.client.SetReadDeadline(time.Now().Add(d.read))
	}
}

func (d *deadlines) release() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.client = nil
}

// bufferPool implements [httputil.BufferPool].
type bufferPool struct{ pool sync.Pool }

// Get returns a buffer.
func (b *bufferPool) Get() []byte {
	if buf, ok := b.pool.Get().(*[frameSize]byte); ok {
		return buf[:]
	}

	return make([]byte, frameSize)
}

// Put takes a buffer back.
func (b *bufferPool) Put(buf []byte) { b.pool.Put((*[frameSize]byte)(buf)) }
