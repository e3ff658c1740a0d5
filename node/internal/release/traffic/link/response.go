package link

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// The bytes of a body that net/http buffers before it sends the response's header, and those from which it detects the type.
const (
	http1Buffer = 2 << 10
	http2Buffer = 4 << 10
	sniffLen    = 512
)

var errHTTP2Length = errors.New("http2: handler wrote more than declared Content-Length") // the text of net/http

// A response records the calls of a handler. It returns the errors that net/http would return without touching the connection.
// Failures of the connection reach a later call.
type response struct {
	x      *exchange
	q      *request
	header http.Header
	body   *body
	out    output

	// The fields below are guarded by out.lock.
	status    int   // 0 until the final one is written
	declared  int64 // the Content-Length, or -1
	written   int64
	committed bool // net/http has sent the header
	duplex    bool
	closing   bool // the header has "Connection: close"
	trailers  bool // the header announces trailers
	conn      *hijackedConn
}

// newResponse returns the response to a request, and gives the request its body.
func newResponse(x *exchange, q *request, r *http.Request) *response {
	w := &response{x: x, q: q, header: q.Response, declared: -1, out: output{stream: x.stream, lock: newLock()}}
	if w.header == nil {
		w.header = http.Header{}
	}

	w.body = &body{input: input{ops: opReader{stream: x.stream}, lock: newLock()}, w: w, request: r, remaining: q.Length}

	if q.Body == noBody {
		w.body.err = io.EOF
		w.body.sawEOF.Store(true)
	}

	if q.HTTP2 {
		w.body.closing = make(chan struct{})
	}

	if q.HTTP2 || q.Body != noBody {
		r.Body = w.body
	}

	return w
}

// writer returns w with the optional interfaces of its protocol.
func (w *response) writer() http.ResponseWriter {
	if w.q.HTTP2 {
		return http2Response{w}
	}

	return http1Response{w}
}

// Header implements [http.ResponseWriter].
func (w *response) Header() http.Header { return w.header }

// WriteHeader implements [http.ResponseWriter].
func (w *response) WriteHeader(status int) {
	w.out.lock.acquire()
	defer w.out.lock.release()

	switch {
	case w.conn != nil || w.status != 0:
		if !w.q.HTTP2 {
			Logf(w.x.host.Server(), "http: superfluous response.WriteHeader call with status %d for %s", status, w.q.Remote)
		}
	case status < 100 || status > 999:
		panic(fmt.Sprintf("invalid WriteHeader code %v", status))
	case isFinal(status, w.q.HTTP2):
		w.begin(status)
	default:
		w.addHeader()
		w.out.pending = w.out.ops().addNumber(opStatus, int64(status))
		_ = w.out.send(false, nil) // the next write fails too
	}
}

func (w *response) addHeader() { w.out.pending = addValue(w.out.ops(), opHeader, &header{w.header}) }

// begin writes the final status, unless there is one.
func (w *response) begin(status int) {
	if w.status != 0 {
		return
	}

	w.status = status
	w.closing = w.header.Get("Connection") == "close"
	w.trailers = len(w.header["Trailer"]) > 0

	if length := w.header.Get("Content-Length"); length != "" {
		if n, err := strconv.ParseInt(length, 10, 64); err == nil {
			w.declared = max(n, -1)
		}
	}

	w.addHeader()
	w.out.pending = w.out.ops().addNumber(opStatus, int64(status))
}

// commit precedes the op at which net/http sends the header.
func (w *response) commit() {
	if w.committed {
		return
	}

	w.committed = true

	switch {
	case w.q.HTTP2 || w.q.Body == noBody:
	case w.q.Body == onDemand && !w.body.sawEOF.Load(),
		w.q.Body == eager && !w.duplex && !w.closing && !w.q.Close && !w.body.beforeResponse():
		w.out.pending = w.out.ops().add(opCloseAfter)
	}
}

// Write implements [http.ResponseWriter].
func (w *response) Write(p []byte) (int, error) { return writeBody(w, p) }

// WriteString implements [io.StringWriter].
func (w *response) WriteString(s string) (int, error) { return writeBody(w, s) }

func writeBody[T string | []byte](w *response, p T) (int, error) {
	w.out.lock.acquire()
	defer w.out.lock.release()

	if w.conn != nil {
		return 0, http.ErrHijacked
	}

	w.begin(http.StatusOK)

	if len(p) == 0 && !w.q.HTTP2 {
		return 0, nil
	}

	if w.status < http.StatusOK || w.status == http.StatusNoContent || w.status == http.StatusNotModified {
		return 0, http.ErrBodyNotAllowed
	}

	refusal := w.count(len(p))

	if err := w.x.writeError(); err != nil {
		return 0, cmp.Or(refusal, err)
	}

	n, err := write(&w.out, p, true, nil) // also after a refusal, which has effects on the connection
	if w.committed {
		w.out.sendSoon()
	}

	if refusal != nil {
		return 0, refusal
	}

	return n, err
}

// count adds a write to the length of the body. It returns an error if net/http refuses the write.
func (w *response) count(size int) error {
	w.written += int64(size)

	switch excess := w.declared >= 0 && w.written > w.declared; {
	case excess && !w.q.HTTP2:
		return http.ErrContentLength
	case excess && w.committed && w.declared > 0:
		return errHTTP2Length
	case w.written > http2Buffer, w.written > http1Buffer && !w.q.HTTP2:
		w.commit()
	}

	return nil
}

// Flush implements [http.Flusher].
func (w *response) Flush() { _ = w.FlushError() }

// FlushError serves [http.ResponseController].
func (w *response) FlushError() error {
	w.out.lock.acquire()
	defer w.out.lock.release()

	if w.conn != nil {
		return http.ErrHijacked
	}

	w.begin(http.StatusOK)
	w.commit()
	w.out.pending = w.out.ops().add(opFlush)

	return cmp.Or(w.out.send(true, nil), w.x.writeError())
}

// sendNow sends an op, behind the pending ones.
func (w *response) sendNow(o op) {
	w.out.lock.acquire()
	defer w.out.lock.release()

	w.out.pending = w.out.ops().add(o)
	_ = w.out.send(false, nil) // the read that follows fails too
}

// EnableFullDuplex serves [http.ResponseController].
func (w *response) EnableFullDuplex() error {
	w.out.lock.acquire()
	defer w.out.lock.release()

	w.duplex = true

	return nil
}

// SetReadDeadline serves [http.ResponseController].
func (w *response) SetReadDeadline(deadline time.Time) error {
	if w.x.hijacked.Load() {
		return w.conn.SetReadDeadline(deadline)
	}

	o := opReadDeadline
	if !w.body.sawEOF.Load() {
		o = opBodyDeadline
	}

	w.x.stream.Signal(newBatch().addDeadline(o, deadline))

	return nil
}

// SetWriteDeadline serves [http.ResponseController]. The deadline applies from the next write, or to one that is blocked.
func (w *response) SetWriteDeadline(deadline time.Time) error {
	if w.x.hijacked.Load() {
		return w.conn.SetWriteDeadline(deadline)
	}

	select {
	case w.out.lock <- struct{}{}:
		w.out.pending = w.out.ops().addDeadline(opWriteDeadline, deadline)
		w.out.sendSoon()
		w.out.lock.release()
	default:
		w.x.stream.Signal(newBatch().addDeadline(opWriteDeadline, deadline))
	}

	return nil
}

// CloseNotify implements [http.CloseNotifier], which some frameworks assert without a check.
func (w *response) CloseNotify() <-chan bool {
	gone := make(chan bool, 1)
	context.AfterFunc(w.x.ctx, func() { gone <- true })

	return gone
}

// finish ends the response when the handler has. A hijacked connection may outlive its handler.
func (w *response) finish(returned bool) {
	if w.x.hijacked.Load() {
		if !returned {
			_ = w.conn.Close() // net/http leaves that to the garbage collector
		}

		return
	}

	w.out.lock.acquire()
	defer w.out.lock.release()

	if returned {
		w.begin(http.StatusOK)
		w.commit()

		if w.hasTrailers() {
			w.addHeader()
		}
	} else {
		w.out.pending = w.out.ops().add(opAbort)
	}

	w.out.finish()
}

func (w *response) hasTrailers() bool {
	for name := range w.header {
		if strings.HasPrefix(name, http.TrailerPrefix) {
			return true
		}
	}

	return w.trailers
}

// An http2Response has the interfaces of a response on HTTP/2.
type http2Response struct{ *response }

// Push implements [http.Pusher], as for a client that has disabled it.
func (http2Response) Push(string, *http.PushOptions) error { return http.ErrNotSupported }

// An http1Response has the interfaces of a response on HTTP/1.
type http1Response struct{ *response }

// ReadFrom implements [io.ReaderFrom]. Without TLS, net/http flushes once it knows the content type, and then does not buffer
// a body that needs no chunks.
func (w http1Response) ReadFrom(r io.Reader) (int64, error) {
	if !w.q.Sendfile {
		return io.Copy(w.response, struct{ io.Reader }{r})
	}

	var n int64

	if !w.committed {
		first, err := io.Copy(w.response, io.LimitReader(r, sniffLen))
		if err != nil || first < sniffLen {
			return first, err
		}

		n = first
	}

	w.Flush()

	var to io.Writer = w.response
	if w.declared >= 0 || w.q.Proto == "HTTP/1.0" {
		to = flushingWriter{w.response}
	}

	rest, err := io.Copy(to, struct{ io.Reader }{r})

	return n + rest, err
}

type flushingWriter struct{ w *response }

// Write implements [io.Writer].
func (f flushingWriter) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if err != nil {
		return n, err
	}

	return n, f.w.FlushError()
}

// Hijack implements [http.Hijacker].
func (w http1Response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	w.out.lock.acquire()
	defer w.out.lock.release()

	if w.conn != nil {
		return nil, nil, http.ErrHijacked
	}

	if w.status != 0 {
		w.commit()
	}

	w.out.pending = w.out.ops().add(opHijack)
	if err := w.out.send(false, nil); err != nil {
		return nil, nil, err
	}

	w.conn = &hijackedConn{x: w.x, in: &w.body.input, out: &w.out, local: AddrOf(w.q.Local), remote: AddrOf(w.q.Remote)}
	w.x.hijacked.Store(true)

	return w.conn, bufio.NewReadWriter(bufio.NewReader(cancelingReader{w.conn}), bufio.NewWriter(w.conn)), nil
}
