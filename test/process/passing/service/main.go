// Program service is a web service. Its variables are HTTP_ADDR, RELEASE and ROLE. The roles
// "proxy" and "backend" serve the same routes without Segue, through one hop with TLS. The role "website" has routes for the gates.
package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue/node"
)

type counter struct{ N int64 }

func main() {
	var err error

	switch mux := http.NewServeMux(); os.Getenv("ROLE") {
	case "website":
		serveWebsite()
	case "backend":
		routes(nil, mux)
		err = serveBackend(mux)
	case "proxy":
		mux.HandleFunc(cpuPath, serveCPU)
		mux.Handle("/", newProxy(os.Getenv("BACKEND"), os.Getenv("HTTP2") != ""))
		err = (&http.Server{Addr: os.Getenv("HTTP_ADDR"), Handler: mux, ReadTimeout: readTimeout}).ListenAndServe()
	default:
		serveOrdinary()
	}

	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

const (
	cpuPath     = "/debug/cpu" // a local path
	readTimeout = 30 * time.Second
)

func routes(_ *node.Node, mux *http.ServeMux) {
	release := os.Getenv("RELEASE")

	mux.HandleFunc(cpuPath, serveCPU)
	mux.HandleFunc("/release", func(w http.ResponseWriter, r *http.Request) {
		size, err := io.Copy(io.Discard, r.Body)
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
		}

		w.Header().Set("Content-Type", "text/plain")
		fmt.Fprintln(w, release, size)
	})
	mux.HandleFunc("/socket", func(w http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}

		ctx := conn.CloseRead(r.Context())
		_ = conn.Write(ctx, websocket.MessageText, []byte(release)) // a failure ends ctx

		select {
		case <-node.Stopping(ctx):
		case <-ctx.Done():
		}

		_ = conn.Close(websocket.StatusServiceRestart, "")
	})
}

// serveCPU answers with the program's CPU time in nanoseconds.
func serveCPU(w http.ResponseWriter, _ *http.Request) {
	var usage syscall.Rusage

	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // the arguments are valid

	fmt.Fprintln(w, usage.Utime.Nano()+usage.Stime.Nano())
}

func serveBackend(handler http.Handler) error {
	ln, err := net.Listen("tcp", os.Getenv("HTTP_ADDR")) //nolint:noctx // it does not block
	if err != nil {
		return err
	}

	server := &httptest.Server{Listener: ln, EnableHTTP2: true, Config: &http.Server{Handler: handler, ReadTimeout: readTimeout}}
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()

	select {}
}

// newProxy returns a reverse proxy that reuses its connections and buffers.
func newProxy(backend string, http2 bool) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite:    func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "https", Host: backend}) },
		BufferPool: &bufferPool{},
		Transport: &http.Transport{
			MaxIdleConnsPerHost: 100, ForceAttemptHTTP2: http2, DisableCompression: true,
			TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // the backend has a test certificate
		},
	}
}

type (
	buffer     = [32 << 10]byte
	bufferPool struct{ pool sync.Pool }
)

// Get implements [httputil.BufferPool].
func (p *bufferPool) Get() []byte {
	if b, ok := p.pool.Get().(*buffer); ok {
		return b[:]
	}

	return new(buffer)[:]
}

// Put implements [httputil.BufferPool].
func (p *bufferPool) Put(b []byte) { p.pool.Put((*buffer)(b)) }
