package traffic_test

import (
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

func describe(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)

	w.Header().Set("Trailer", "Sum")
	w.WriteHeader(http.StatusTeapot)
	fmt.Fprintln(w, r.Method, r.RequestURI, r.URL, r.Proto, r.ProtoMajor, r.Host, r.RemoteAddr, r.Header, r.ContentLength, err)
	fmt.Fprintln(w, r.Context().Value(http.LocalAddrContextKey), r.TLS.Version, r.TLS.CipherSuite, r.TLS.NegotiatedProtocol)
	identify(w, r)
	w.Header().Set("Sum", fmt.Sprintf("%x", sha256.Sum256(body)))
}

func TestHandlerSeesTheSameRequestOnBothNodes(t *testing.T) {
	t.Parallel()

	header := http.Header{
		"X-Forwarded-For": {"192.0.2.1", "\xff"}, "X-Forwarded-Proto": {"https"}, "Cookie": {"a=b; c=d"},
		"Proxy-Authorization": {"Basic x"}, "User-Agent": {""},
	}

	for _, http2 := range []bool{false, true} {
		for method, body := range map[string]string{http.MethodGet: "", http.MethodPut: "", http.MethodPost: strings.Repeat("x", 1<<20)} {
			config := &tls.Config{ClientAuth: tls.RequireAnyClientCert}

			p := newPairWith(t, describe, config, func(s *httptest.Server) {
				s.EnableHTTP2 = http2
				s.TLS = config
			})

			transport := p.Client().Transport.(*http.Transport)
			transport.TLSClientConfig.Certificates = p.TLS.Certificates
			transport.MaxConnsPerHost = 1

			const path = "//a%2Fb/../c?x=1;y=%zz"

			want := p.send(method, path, body, header)
			want.release = "new"

			if got := p.passAll().send(method, path, body, header); got != want {
				t.Errorf("a passed request got\n%+v, want\n%+v", got, want)
			}
		}
	}
}

func TestOfferOfH2CIsIgnored(t *testing.T) {
	t.Parallel()

	p := newPair(t, func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) }, nil).passAll()
	want := answer{status: http.StatusOK, release: "new", body: "text"}

	if got := p.send(http.MethodPost, "/", "text", http.Header{"Connection": {"Upgrade"}, "Upgrade": {"h2c"}}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestRequestThatMayHaveRunIsNotRepeated(t *testing.T) {
	t.Parallel()

	for name, fail := range map[string]func(*pair){"broken link": func(p *pair) { p.cutLinks() }, "panic": func(*pair) { panic("bug") }} {
		var (
			runs atomic.Int64
			p    atomic.Pointer[pair]
		)

		p.Store(newPair(t, func(http.ResponseWriter, *http.Request) {
			runs.Add(1)
			fail(p.Load())
		}, nil))

		p.Load().passAll().Client().CloseIdleConnections() // the client would repeat a request on a used connection

		r, err := http.NewRequestWithContext(fleettest.Context(t, fleettest.Timeout), http.MethodGet, p.Load().URL, http.NoBody)
		fleettest.Must(t, err)

		got, want := "a broken connection", "502 Bad Gateway"
		if name == "panic" {
			want = got // as without passing
		}

		if resp, err := p.Load().Client().Do(r); err == nil {
			got = resp.Status
			resp.Body.Close()
		}

		if got != want || runs.Load() != 1 {
			t.Errorf("%s: the request ran %d times and got %s, want one run and %s", name, runs.Load(), got, want)
		}
	}
}

// The handler writes its own response and returns at once, as with gorilla/websocket.
func TestHijackedConnectionOutlivesHandlerAndDeadlines(t *testing.T) {
	t.Parallel()

	p := newPair(t, func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := w.(http.Hijacker).Hijack()

		go func() {
			defer conn.Close()

			conn.SetDeadline(time.Now())

			if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("a read after the deadline returned %v", err)
			}

			conn.SetDeadline(time.Time{})
			io.WriteString(conn, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n>")
			io.CopyN(conn, conn, 1<<20)
		}()
	}, nil).passAll()

	resp := p.open(http.MethodGet, "/", "", http.Header{"Connection": {"Upgrade"}, "Upgrade": {"echo"}})
	defer resp.Body.Close()

	text := strings.Repeat("abcdefgh", 1<<17)

	go io.WriteString(resp.Body.(io.Writer), text)

	if got, err := io.ReadAll(resp.Body); string(got) != ">"+text {
		t.Errorf("read %d bytes, %v; want the %d of the echo", len(got), err, len(text)+1)
	}
}

func TestUpgradeSucceedsWhileTheServerShedsConnections(t *testing.T) {
	t.Parallel()

	p := newPair(t, func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := w.(http.Hijacker).Hijack()
		defer conn.Close()

		io.WriteString(conn, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
	}, nil).passAll()

	resp := p.open(http.MethodGet, "/last", "", http.Header{"Connection": {"Upgrade"}, "Upgrade": {"echo"}})
	defer resp.Body.Close()

	if got := resp.Header.Get("Connection"); got != "Upgrade" {
		t.Errorf("the header Connection is %q, want Upgrade", got)
	}
}

func TestOneClientDoesNotDisturbTheLink(t *testing.T) {
	t.Parallel()

	left := make(chan struct{})
	p := newPair(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/flood" {
			w.Header().Set("Connection", "close")
			http.Error(w, "no", http.StatusForbidden)

			return
		}

		for chunk := make([]byte, 1<<20); r.Context().Err() == nil; {
			w.Write(chunk)
		}

		close(left)
	}, nil).passAll()

	unread := p.open(http.MethodGet, "/flood", "", nil)
	want := answer{status: http.StatusForbidden, release: "new", body: "no\n"}

	for range 100 {
		if got := p.send(http.MethodGet, "/", "", http.Header{"Connection": {"Upgrade"}, "Upgrade": {"echo"}}); got != want {
			t.Fatalf("a refused upgrade got %+v, want %+v", got, want)
		}
	}

	unread.Body.Close()
	<-left

	if n := p.cutLinks(); n != 1 {
		t.Errorf("the requests took %d links, want 1", n)
	}
}

func TestFilesOfFormsAreRemoved(t *testing.T) {
	t.Parallel()

	p := newPair(t, func(w http.ResponseWriter, r *http.Request) {
		r.ParseMultipartForm(1)

		file, _, _ := r.FormFile("f")
		defer file.Close()

		io.WriteString(w, file.(*os.File).Name())
	}, nil)

	upload := func() string {
		const form = "--b\r\nContent-Disposition: form-data; name=f; filename=f\r\n\r\ncontent\r\n--b--\r\n"

		return p.send(http.MethodPost, "/", form, http.Header{"Content-Type": {"multipart/form-data; boundary=b"}}).body
	}

	local := upload()

	p.passAll()

	for _, name := range []string{local, upload()} {
		fleettest.Eventually(t, name+" is removed", func() error {
			if _, err := os.Stat(name); err == nil || !strings.Contains(name, "multipart-") {
				return os.ErrExist
			}

			return nil
		})
	}
}

func TestUploadInFullDuplexIsComplete(t *testing.T) {
	t.Parallel()

	p := newPair(t, func(w http.ResponseWriter, r *http.Request) {
		control := http.NewResponseController(w)
		control.EnableFullDuplex()
		control.Flush()

		n, err := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, n, err)
	}, nil).passAll()

	chunked := struct{ io.Reader }{strings.NewReader(strings.Repeat("x", 4_000_000))}

	r, err := http.NewRequestWithContext(fleettest.Context(t, fleettest.Timeout), http.MethodPost, p.URL, chunked)
	fleettest.Must(t, err)

	resp, err := p.Client().Do(r)
	fleettest.Must(t, err)

	defer resp.Body.Close()

	if got, err := io.ReadAll(resp.Body); string(got) != "4000000 <nil>" {
		t.Errorf("the handler read %q (%v)", got, err)
	}
}

func TestSuppressedContentTypeIsNotGuessed(t *testing.T) {
	t.Parallel()

	p := newPair(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header()["Content-Type"] = nil
		io.WriteString(w, "<html>a user's text")
	}, nil).passAll()

	resp := p.open(http.MethodGet, "/", "", nil)
	defer resp.Body.Close()

	if got := resp.Header.Get("Content-Type"); got != "" {
		t.Errorf("Content-Type = %q", got)
	}
}

// Middleware asserts the optional interfaces without a check, or offers hijacking only if it finds them all.
func TestWriterHasTheInterfacesOfHTTP1(t *testing.T) {
	t.Parallel()

	p := newPair(t, func(w http.ResponseWriter, _ *http.Request) {
		w.(io.StringWriter).WriteString("one ")
		w.(io.ReaderFrom).ReadFrom(strings.NewReader("two"))
	}, nil).passAll()

	if got := p.send(http.MethodGet, "/", "", nil); got.body != "one two" {
		t.Errorf("got %+v", got)
	}
}

// A broken release must not get the old nodes restarted, whichever path their probes use.
func TestProbesAreNotPassed(t *testing.T) {
	t.Parallel()

	p := newPair(t, func(http.ResponseWriter, *http.Request) {}, nil).passAll()

	for agent, want := range map[string]string{"kube-probe/1.33": "old", "ELB-HealthChecker/2.0": "old", "curl/8.5.0": "new"} {
		if got := p.send(http.MethodGet, "/ping", "", http.Header{"User-Agent": {agent}}); got.release != want {
			t.Errorf("%s reached the %s release", agent, got.release)
		}
	}
}
