package differential_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

type action string

const (
	pause          action = "pause"
	setHeader      action = "set header"
	suppressHeader action = "suppress header"
	writeStatus    action = "status"
	write          action = "write"
	writeString    action = "write string"
	copyFrom       action = "copy" // from a source that pauses in the middle
	serveContent   action = "serve content"
	flush          action = "flush"
	readAll        action = "read all"
	readSome       action = "read"
	readLimited    action = "read with a limit"
	closeBody      action = "close body"
	enableDuplex   action = "enable duplex"
	readDeadline   action = "read deadline" // N is its tick from now, or 0 for none
	writeDeadline  action = "write deadline"
	hijack         action = "hijack" // later steps act on the connection
	closeWrite     action = "close write"
	probe          action = "probe" // asks for what only the client's node has
	abort          action = "abort"
	crash          action = "panic"
)

// A step is one call of a handler.
type step struct {
	Do          action
	N           int
	Name, Value string
}

var content = bytes.Repeat([]byte("<html>0123456789abcdefghijklmnopqrstuvwxyz\n"), 30_000)

func summary(b []byte) string { return fmt.Sprintf("%d bytes %08x", len(b), crc32.ChecksumIEEE(b)) }

// describeError returns all that a handler may ask about an error, except its type.
func describeError(err error) string {
	if err == nil {
		return "ok"
	}

	network, ok := errors.AsType[net.Error](err)

	return fmt.Sprintf("%v (timeout %t %t, cut %t, closed %t)", err, ok && network.Timeout(),
		errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed))
}

// An actor runs a script as a handler, and records its results.
type actor struct {
	*journal

	w        http.ResponseWriter
	r        *http.Request
	conn     net.Conn
	buffered *bufio.ReadWriter

	// A patient handler lets the client finish what it sends at the same time. An HTTP/2 client stops when it sees an error status.
	patient bool

	length, received int  // of the request's body
	disturbed        bool // a read has failed, after which net/http may skip bytes
}

func (a *actor) run(script []step) {
	a.note(topicRequest, describeRequest(a.w, a.r))

	defer func() {
		if a.conn != nil {
			a.conn.Close()
		}
	}()

	for _, st := range script {
		if a.patient {
			a.sleepUntil(max(a.now().Truncate(slot)+slot/5, a.now()+slot/100)) // the previous step may have asked for the body
		}

		if a.conn != nil {
			a.doHijacked(st)
		} else {
			a.do(st)
		}
	}
}

func describeRequest(w http.ResponseWriter, r *http.Request) string {
	_, flusher := w.(http.Flusher)
	_, hijacker := w.(http.Hijacker)
	_, pusher := w.(http.Pusher)
	_, notifier := w.(http.CloseNotifier) //nolint:staticcheck // frameworks still assert it
	_, readerFrom := w.(io.ReaderFrom)
	_, stringWriter := w.(io.StringWriter)
	_, server := r.Context().Value(http.ServerContextKey).(*http.Server)

	text := fmt.Sprintln(r.Method, r.RequestURI, r.Proto, r.ProtoMajor, r.ProtoMinor, r.Host, r.RemoteAddr, r.ContentLength, r.Close,
		r.TransferEncoding, r.Trailer, r.Trailer == nil, r.Body == http.NoBody, r.Context().Value(http.LocalAddrContextKey), w.Header(),
		flusher, hijacker, pusher, notifier, readerFrom, stringWriter, server)
	text += fmt.Sprintf("%#v %.40q %s", r.URL, r.Header, summary(fmt.Append(nil, r.Header)))

	if s := r.TLS; s != nil {
		text += fmt.Sprintln(s.Version, s.HandshakeComplete, s.DidResume, s.CipherSuite, s.CurveID, s.NegotiatedProtocol, s.ServerName,
			s.HelloRetryRequest, summary(s.PeerCertificates[0].Raw), len(s.VerifiedChains))
	}

	return text
}

// pause waits for the next tick, and then looks at the request's context.
func (a *actor) pause() {
	a.sleepUntil(a.now().Truncate(tick) + tick)
	a.note(topicContext, describeError(a.r.Context().Err()))
}

func (a *actor) deadline(ticks int, offset time.Duration) time.Time {
	if ticks == 0 {
		return time.Time{}
	}

	return a.began.Add(a.now().Truncate(tick) + time.Duration(ticks)*tick + offset)
}

type pausingReader struct {
	actor  *actor
	paused bool
}

func (p *pausingReader) Read([]byte) (int, error) {
	if !p.paused {
		p.paused = true
		p.actor.pause()
	}

	return 0, io.EOF
}

func (a *actor) do(st step) {
	control := http.NewResponseController(a.w)

	switch st.Do {
	case pause:
		a.pause()
	case setHeader:
		a.w.Header()[st.Name] = append(a.w.Header()[st.Name], st.Value)
	case suppressHeader:
		a.w.Header()[st.Name] = nil
	case writeStatus:
		a.w.WriteHeader(st.N)
	case write:
		a.wrote(a.w.Write(content[:st.N]))
	case writeString:
		a.wrote(a.w.(io.StringWriter).WriteString(string(content[:st.N])))
	case copyFrom:
		middle := &pausingReader{actor: a}
		n, err := io.Copy(a.w, struct{ io.Reader }{io.MultiReader(bytes.NewReader(content[:st.N/2]), middle, bytes.NewReader(content[st.N/2:st.N]))})
		a.wrote(int(n), err)
		middle.Read(nil) // so that a failure does not change the times
	case serveContent:
		http.ServeContent(a.w, a.r, "a.txt", time.Unix(1e9, 0), bytes.NewReader(content[:st.N]))
	case flush:
		a.wrote(0, control.Flush())
	case readAll:
		a.read(a.r.Body)
	case readSome:
		a.read(io.LimitReader(a.r.Body, int64(st.N)))
	case readLimited:
		a.read(http.MaxBytesReader(a.w, a.r.Body, int64(st.N)))
	case closeBody:
		a.note(topicRead, "close: "+describeError(a.r.Body.Close()))
	case enableDuplex:
		a.note(topicControl, describeError(control.EnableFullDuplex()))
	case readDeadline:
		a.note(topicControl, describeError(control.SetReadDeadline(a.deadline(st.N, readOffset))))
	case writeDeadline:
		a.note(topicControl, describeError(control.SetWriteDeadline(a.deadline(st.N, writeOffset))))
	case hijack:
		a.hijack()
	case probe:
		a.probe()
	case abort:
		panic(http.ErrAbortHandler)
	case crash:
		panic("a bug")
	case closeWrite:
	}
}

func (a *actor) wrote(n int, err error) { a.note(topicWrite, fmt.Sprint(n, " ", describeError(err))) }

func (a *actor) read(r io.Reader) {
	b, err := io.ReadAll(r)
	text := fmt.Sprint(summary(b), " ", describeError(err))

	if err == nil && a.conn == nil && r == io.Reader(a.r.Body) {
		text += fmt.Sprint(" trailer ", a.r.Trailer)
	}

	a.note(topicRead, text)

	if a.conn != nil {
		return
	}

	whole := err == nil && r == io.Reader(a.r.Body) && !a.disturbed
	a.received += len(b)

	if !a.disturbed && (!bytes.Equal(b, content[a.received-len(b):a.received]) || (whole && a.received != a.length)) {
		a.note(topicCorrupt, text)
	}

	a.disturbed = a.disturbed || err != nil
}

func (a *actor) probe() {
	if pusher, ok := a.w.(http.Pusher); ok {
		a.note(topicPush, describeError(pusher.Push("/pushed", nil)))
	}

	if a.r.TLS != nil {
		a.note(topicKeys, exportKeys(a.r))
	}
}

func exportKeys(r *http.Request) (result string) {
	defer func() {
		if recover() != nil {
			result = "panic"
		}
	}()

	_, err := r.TLS.ExportKeyingMaterial("label", nil, 8)

	return describeError(err)
}

func (a *actor) hijack() {
	var err error

	a.conn, a.buffered, err = http.NewResponseController(a.w).Hijack()
	a.note(topicControl, describeError(err))

	if err == nil {
		a.note(topicControl, fmt.Sprint(a.conn.LocalAddr(), a.conn.RemoteAddr()))
		a.buffered.WriteString("HTTP/1.1 101 Switching Protocols\r\n\r\n")
		a.wrote(0, a.buffered.Flush())
	}
}

func (a *actor) doHijacked(st step) {
	switch st.Do { //nolint:exhaustive // the others need a response
	case pause:
		a.pause()
	case write:
		a.wrote(a.conn.Write(content[:st.N]))
	case readAll:
		a.read(a.buffered)
	case readSome:
		a.read(io.LimitReader(a.buffered, int64(st.N)))
	case readDeadline:
		a.note(topicControl, describeError(a.conn.SetReadDeadline(a.deadline(st.N, readOffset))))
	case writeDeadline:
		a.note(topicControl, describeError(a.conn.SetWriteDeadline(a.deadline(st.N, writeOffset))))
	case closeWrite:
		a.wrote(0, a.conn.(interface{ CloseWrite() error }).CloseWrite())
	case probe:
		a.note(topicType, fmt.Sprintf("%T", a.conn))
	}
}
