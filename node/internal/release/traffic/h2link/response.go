package h2link

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"time"
)

// A response is the [http.ResponseWriter] of a passed request. It adds hijacking to a stream of the link.
type response struct {
	http.ResponseWriter

	carrier, request *http.Request

	begun     bool        // the header is written
	switching bool        // the handler has chosen status 101, which is sent when it hijacks
	duplex    bool        // the handler reads the request while it writes the response
	returned  bool        // the handler did not panic
	conn      *streamConn // nil unless hijacked
}

// limit applies the timeouts of the application's server.
func (w *response) limit(server *http.Server) {
	stream := http.NewResponseController(w.ResponseWriter)

	if server.ReadTimeout > 0 && w.request.ContentLength != 0 {
		_ = stream.SetReadDeadline(time.Now().Add(server.ReadTimeout))
	}

	if server.WriteTimeout > 0 {
		_ = stream.SetWriteDeadline(time.Now().Add(server.WriteTimeout))
	}
}

// begin removes the headers that would act on the link: "Connection: close" would end it for all clients.
func (w *response) begin() {
	if !w.begun {
		w.begun = true
		w.Header().Del("Connection")
		w.Header().Del(hijackedHeader)

		if w.duplex {
			w.Header().Set(duplexHeader, "true")
		}
	}
}

// EnableFullDuplex serves [http.ResponseController]. The sender must do the same, or its HTTP/1 server discards a
// part of the request's body when the response begins.
func (w *response) EnableFullDuplex() error {
	w.duplex = true

	return nil
}

// WriteHeader implements [http.ResponseWriter].
func (w *response) WriteHeader(status int) {
	switch {
	case w.conn != nil:
	case status == http.StatusSwitchingProtocols:
		w.switching = true
	case status < http.StatusOK:
		w.ResponseWriter.WriteHeader(status)
	default:
		w.begin()
		w.ResponseWriter.WriteHeader(status)
	}
}

// Write implements [http.ResponseWriter].
func (w *response) Write(p []byte) (int, error) {
	if w.conn != nil {
		return 0, http.ErrHijacked
	}

	w.begin()

	return w.ResponseWriter.Write(p)
}

// WriteString implements [io.StringWriter].
func (w *response) WriteString(s string) (int, error) { return w.Write([]byte(s)) }

// ReadFrom implements [io.ReaderFrom], which middleware expects of an HTTP/1 request.
func (w *response) ReadFrom(r io.Reader) (int64, error) { return io.Copy(struct{ io.Writer }{w}, r) }

// Flush implements [http.Flusher].
func (w *response) Flush() { _ = w.FlushError() }

// FlushError serves [http.ResponseController].
func (w *response) FlushError() error {
	if w.conn != nil || w.switching {
		return nil
	}

	w.begin()

	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap serves [http.ResponseController].
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// CloseNotify implements [http.CloseNotifier], which some frameworks assert without a check.
func (w *response) CloseNotify() <-chan bool {
	gone := make(chan bool, 1)
	context.AfterFunc(w.carrier.Context(), func() { gone <- true })

	return gone
}

// Hijack implements [http.Hijacker].
func (w *response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	switch {
	case w.conn != nil:
		return nil, nil, http.ErrHijacked
	case w.begun || w.request.ProtoMajor != 1:
		return nil, nil, http.ErrNotSupported
	}

	header := w.Header().Clone()
	clear(w.Header())
	w.Header().Set(hijackedHeader, "true")
	w.ResponseWriter.WriteHeader(http.StatusOK)

	w.conn = newStreamConn(w.ResponseWriter, w.carrier, w.request)
	buffered := bufio.NewReadWriter(bufio.NewReader(w.conn), bufio.NewWriter(w.conn))

	if w.switching { // Flush returns any error of these writes
		_, _ = io.WriteString(buffered, "HTTP/1.1 101 Switching Protocols\r\n")
		_ = header.Write(buffered)
		_, _ = io.WriteString(buffered, "\r\n")
	}

	return w.conn, buffered, buffered.Flush()
}

// finish ends the response. A hijacked connection may outlive its handler, and needs the stream until it is closed.
func (w *response) finish() {
	if w.conn == nil {
		w.begin()

		return
	}

	if !w.returned {
		_ = w.conn.Close()
	}

	w.conn.wait()
}
