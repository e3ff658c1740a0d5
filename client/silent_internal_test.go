package client

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// pipes is a listener for connections in memory.
type pipes struct {
	net.Listener

	conns chan net.Conn
}

func (l pipes) Accept() (net.Conn, error) {
	c, open := <-l.conns
	if !open {
		return nil, net.ErrClosed
	}

	return c, nil
}

func (l pipes) Close() error {
	close(l.conns)

	return nil
}

// A silentConn discards what it receives once it is muted.
type silentConn struct {
	net.Conn

	muted atomic.Bool
}

func (c *silentConn) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || !c.muted.Load() {
			return n, err
		}
	}
}

func TestCallLeavesASilentHTTP2Connection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var http2 http.Protocols

		http2.SetUnencryptedHTTP2(true)

		l := pipes{conns: make(chan net.Conn)}
		server := &http.Server{Protocols: &http2, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })}

		go server.Serve(l)
		defer server.Close()

		c, err := New(Config{Gateways: []string{"localhost:1"}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()

		var last atomic.Pointer[silentConn]

		transport := c.http.Transport.(*http.Transport)
		transport.Protocols, transport.Proxy = &http2, nil
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			last.Store(&silentConn{Conn: far})
			l.conns <- last.Load()

			return near, nil
		}

		for i := range 3 {
			if _, err := (Method[struct{}, struct{}]{Kind: "c", Name: "do"}).Call(t.Context(), c, "k", struct{}{}); err != nil {
				t.Fatalf("call %d: %v", i, err)
			}

			last.Load().muted.Store(true)
		}
	})
}
