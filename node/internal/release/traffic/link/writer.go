package link

import (
	"bufio"
	"io"
	"net"
	"net/http"
)

// sniffLen is the number of bytes from which net/http detects a content type.
const sniffLen = 512

// writer returns w with the optional interfaces of its protocol.
func (w *response) writer() http.ResponseWriter {
	if w.q.HTTP2 {
		return http2Response{w}
	}

	return http1Response{w}
}

// An http2Response has the interfaces of a response on HTTP/2.
type http2Response struct{ *response }

// Push implements [http.Pusher], as for a client that has disabled it.
func (http2Response) Push(string, *http.PushOptions) error { return http.ErrNotSupported }

// An http1Response has the interfaces of a response on HTTP/1.
type http1Response struct{ *response }

// ReadFrom implements [io.ReaderFrom]. Without TLS, net/http flushes once it knows the content type, and then copies a body
// that needs no chunks straight to the socket.
func (w http1Response) ReadFrom(r io.Reader) (n int64, err error) {
	if w.q.Sendfile && !w.committed {
		n, err = io.Copy(w.response, io.LimitReader(r, sniffLen))
		if err != nil || n < sniffLen {
			return n, err
		}
	}

	if w.q.Sendfile {
		w.Flush()

		tunnel := w.q.Method == http.MethodConnect && w.status/100 == 2

		unchunked := (w.declared >= 0 && !w.encoded) || w.q.Proto == "HTTP/1.0" || tunnel
		if unchunked && w.allowsBody() && w.q.Method != http.MethodHead {
			rest, err := w.sendfile(r)

			return n + rest, err
		}
	}

	rest, err := io.Copy(w.response, struct{ io.Reader }{r})

	return n + rest, err
}

// sendfile copies r to the client's socket, up to the declared length.
func (w http1Response) sendfile(r io.Reader) (int64, error) {
	if w.declared < 0 {
		return io.Copy(sendfileWriter{w.response}, struct{ io.Reader }{r})
	}

	n, err := io.Copy(sendfileWriter{w.response}, io.LimitReader(r, w.declared-w.written))
	if err == nil && w.written == w.declared {
		if excess, _ := r.Read(make([]byte, 1)); excess > 0 {
			err = http.ErrContentLength
		}
	}

	return n, err
}

// A sendfileWriter bypasses the buffers of a response. It takes the small writes of [io.Copy].
type sendfileWriter struct{ w *response }

// Write implements [io.Writer].
func (s sendfileWriter) Write(p []byte) (int, error) {
	out := &s.w.out

	out.lock.acquire()
	defer out.lock.release()

	s.w.written += int64(len(p))
	addBytes(out, opSendfile, p)

	if err := out.send(true, nil); err != nil {
		return 0, err
	}

	return len(p), s.w.x.writeError()
}

// Hijack implements [http.Hijacker].
func (w http1Response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	w.out.lock.acquire()
	defer w.out.lock.release()

	if w.conn != nil {
		return nil, nil, http.ErrHijacked
	}

	if w.status != 0 {
		w.commit(false)
	}

	w.out.pending = w.out.ops().add(opHijack)
	if err := w.out.send(false, nil); err != nil {
		return nil, nil, err
	}

	w.conn = &hijackedConn{x: w.x, in: &w.body.input, out: &w.out, local: AddrOf(w.q.Local), remote: AddrOf(w.q.Remote)}
	w.x.hijacked.Store(true)

	return w.conn, bufio.NewReadWriter(bufio.NewReader(cancelingReader{w.conn}), bufio.NewWriter(w.conn)), nil
}
