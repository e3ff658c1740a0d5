package differential_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http2"
)

const (
	host      = "shop.example"
	reusePath = "/reuse"

	// A client that gets no "100 Continue" sends its body after this many ticks.
	continuePatience = 3
	// By this tick, a request that can end has ended.
	lastTick = 30
)

// A client makes the request of a scenario, and records what arrives.
type client struct {
	*journal
	*scenario

	conn net.Conn
}

// middleOf returns the time at which the client acts in a tick.
func middleOf(n int) time.Duration { return time.Duration(n)*tick + tick/2 }

// sendBody writes the parts of the body at their times, and reports whether that is all of it.
func (c *client) sendBody(w io.Writer) (whole bool) {
	sent := 0

	for _, p := range c.Parts {
		c.sleepUntil(middleOf(p.Tick))

		if c.Leave != 0 && c.now() >= middleOf(c.Leave) {
			return false
		}

		if _, err := w.Write(content[sent : sent+p.Size]); err != nil {
			return false
		}

		sent += p.Size
	}

	return !c.Open
}

// receive records a response, and reports whether it arrived whole.
func (c *client) receive(resp *http.Response, body io.Reader) bool {
	c.noteHeader(resp.StatusCode, resp.Header, fmt.Sprint(resp.Proto, resp.ContentLength, resp.TransferEncoding, resp.Trailer))

	if resp.Close {
		c.note(topicReuse, "announces the close")
	}

	var all []byte

	for buffer := make([]byte, 32<<10); ; {
		n, err := body.Read(buffer)
		if n > 0 {
			all = append(all, buffer[:n]...)
			c.note(topicBytes, fmt.Sprint(len(all)))
		}

		if err != nil {
			c.note(topicEnd, fmt.Sprint(summary(all), " ", err, " ", resp.Trailer))

			return err == io.EOF
		}
	}
}

func (c *client) noteHeader(status int, h http.Header, framing string) {
	if h.Get("Date") != "" {
		h = h.Clone()
		h.Set("Date", "present")
	}

	c.note(topicHeader, fmt.Sprintf("%d %q %s", status, h, framing))
}

// useHTTP1 speaks the protocol itself, because net/http's client hides what happens to the connection.
func (c *client) useHTTP1() {
	var (
		asked    = make(chan struct{})
		sentAll  = make(chan bool, 1)
		reusable = make(chan bool, 1)
		next     = make(chan string, 1)
		in       = bufio.NewReader(c.conn)
	)

	go func() { sentAll <- c.sendHTTP1(asked) }()
	go func() {
		reusable <- c.receiveHTTP1(in, sync.OnceFunc(func() { close(asked) }))
		next <- statusOf(http.ReadResponse(in, nil))

		io.Copy(io.Discard, in) // a handler may send more than it has declared
	}()

	if c.Leave != 0 {
		c.sleepUntil(middleOf(c.Leave))

		if c.Halfway {
			c.conn.(interface{ CloseWrite() error }).CloseWrite()
		} else {
			c.conn.Close()
		}
	}

	c.sleepUntil(middleOf(lastTick))

	if len(sentAll) == 0 || len(reusable) == 0 || !<-sentAll || !<-reusable || c.Leave != 0 || c.Speak != 0 {
		return
	}

	fmt.Fprintf(c.conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", reusePath, host)
	c.conn.SetReadDeadline(time.Now().Add(tick))
	c.note(topicReuse, <-next)
}

func statusOf(resp *http.Response, err error) string {
	if err != nil {
		return "closed"
	}
	defer resp.Body.Close()

	return resp.Status
}

// An eagerReader returns the bytes of a body as they arrive. A larger read would wait for the rest of a chunk.
type eagerReader struct {
	body io.Reader
	in   *bufio.Reader
}

func (r eagerReader) Read(p []byte) (int, error) { return r.body.Read(p[:max(r.in.Buffered()/8, 1)]) }

type chunkWriter struct{ io.Writer }

func (w chunkWriter) Write(p []byte) (int, error) {
	return fmt.Fprintf(w.Writer, "%x\r\n%s\r\n", len(p), p)
}

func (c *client) sendHTTP1(asked <-chan struct{}) (whole bool) {
	var (
		head   strings.Builder
		header           = c.Header.Clone()
		body   io.Writer = c.conn
	)

	switch {
	case c.Chunked:
		header.Set("Transfer-Encoding", "chunked")

		body = chunkWriter{c.conn}
	case c.Parts != nil:
		header.Set("Content-Length", fmt.Sprint(c.length()))
	}

	if c.Trailer {
		header.Set("Trailer", "Checksum")
	}

	if c.Expect {
		header.Set("Expect", "100-continue")
	}

	fmt.Fprintf(&head, "%s %s %.8s\r\nHost: %s\r\n", c.Method, c.Target, c.Protocol, host)
	header.Write(&head)
	io.WriteString(c.conn, head.String()+"\r\n")

	if c.Expect && c.Protocol != http10 {
		select {
		case <-asked:
		case <-time.After(continuePatience * tick):
		}
	}

	if !c.sendBody(body) {
		return false
	}

	if c.Chunked {
		io.WriteString(c.conn, "0\r\n"+map[bool]string{true: "Checksum: 7\r\n"}[c.Trailer]+"\r\n")
	}

	if c.Speak != 0 && (c.Leave == 0 || c.Speak < c.Leave) {
		c.sleepUntil(middleOf(c.Speak))
		c.conn.Write(content[:3000])
	}

	return true
}

func (c *client) receiveHTTP1(in *bufio.Reader, asked func()) (reusable bool) {
	for {
		resp, err := http.ReadResponse(in, &http.Request{Method: c.Method})

		switch {
		case err != nil:
			c.note(topicEnd, err.Error())

			return false
		case resp.StatusCode == http.StatusSwitchingProtocols:
			c.receive(resp, in)

			return false
		case resp.StatusCode >= http.StatusOK:
			return c.receive(resp, eagerReader{resp.Body, in}) && !resp.Close
		case resp.StatusCode == http.StatusContinue:
			asked()
		}

		c.noteHeader(resp.StatusCode, resp.Header, "")
	}
}

// A pushingConn changes the first setting of net/http's HTTP/2 client, which refuses server push.
type pushingConn struct{ net.Conn }

func (c pushingConn) Write(p []byte) (int, error) {
	if bytes.HasPrefix(p, []byte(http2.ClientPreface)) {
		p = bytes.Replace(p, []byte{0, byte(http2.SettingEnablePush), 0, 0, 0, 0}, []byte{0, byte(http2.SettingEnablePush), 0, 0, 0, 1}, 1)
	}

	return c.Conn.Write(p)
}

func (c *client) useHTTP2() {
	ctx, leave := context.WithCancel(context.Background())
	defer leave()

	protocols := new(http.Protocols)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)

	if c.Pushes {
		c.conn = pushingConn{c.conn}
	}

	dial := func(context.Context, string, string) (net.Conn, error) { return c.conn, nil }
	transport := &http.Transport{
		Protocols: protocols, DialContext: dial, DialTLSContext: dial, DisableCompression: true, ExpectContinueTimeout: continuePatience * tick,
	}

	scheme := map[bool]string{true: "https", false: "http"}[c.Protocol.hasTLS()]

	conn, err := transport.NewClientConn(ctx, scheme, host+":443")
	if err != nil {
		panic(err)
	}
	defer conn.Close()

	go func() {
		resp, err := conn.RoundTrip(c.requestHTTP2(ctx, scheme)) //nolint:bodyclose // the connection is closed
		if err != nil {
			c.note(topicEnd, err.Error())
		} else {
			c.receive(resp, resp.Body)
		}
	}()

	if c.Leave != 0 {
		time.AfterFunc(middleOf(c.Leave)-c.now(), leave)
	}

	c.sleepUntil(middleOf(lastTick))

	again, _ := http.NewRequestWithContext(context.Background(), http.MethodGet, scheme+"://"+host+reusePath, http.NoBody)
	c.note(topicReuse, statusOf(conn.RoundTrip(again)))
}

func (c *client) requestHTTP2(ctx context.Context, scheme string) *http.Request {
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{Got1xxResponse: func(status int, h textproto.MIMEHeader) error {
		c.noteHeader(status, http.Header(h), "")

		return nil
	}})

	r, err := http.NewRequestWithContext(traced, c.Method, scheme+"://"+host+c.Target, http.NoBody)
	if err != nil {
		panic(err)
	}

	r.Header = c.Header.Clone()

	if c.Parts == nil {
		return r
	}

	body, sender := io.Pipe()
	r.Body, r.ContentLength = body, -1

	context.AfterFunc(ctx, func() { sender.CloseWithError(ctx.Err()) })

	if !c.Chunked {
		r.ContentLength = int64(c.length())
	}

	if c.Trailer {
		r.Trailer = http.Header{"Checksum": {"7"}}
	}

	if c.Expect {
		r.Header.Set("Expect", "100-continue")
	}

	go func() {
		if c.sendBody(sender) {
			sender.Close()
		}
	}()

	return r
}
