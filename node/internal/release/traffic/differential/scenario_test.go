package differential_test

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

type protocol string

const (
	http10     protocol = "HTTP/1.0"
	http11     protocol = "HTTP/1.1"
	http11TLS  protocol = "HTTP/1.1 with TLS"
	http2TLS   protocol = "HTTP/2"
	h2cNative  protocol = "h2c"
	h2cHandler protocol = "h2c.NewHandler"
)

func (p protocol) isHTTP2() bool { return p == http2TLS || p == h2cNative || p == h2cHandler }

func (p protocol) hasTLS() bool { return p == http11TLS || p == http2TLS }

// A scenario is one request, and the script of its handler. Time passes in ticks of a second. The handler continues after a pause
// at the start of a tick and the client acts in its middle, while deadlines fall between those, so that no two of them race.
type scenario struct {
	Protocol       protocol
	Method, Target string
	Header         http.Header

	Parts   []part // of the request's body; nil for none
	Chunked bool   // the length is not declared
	Open    bool   // the end of the body never comes
	Trailer bool
	Expect  bool

	Pushes   bool // the client accepts server push
	Leave    int  // the tick in which the client leaves, or 0
	Halfway  bool // on HTTP/1, it shuts down only its sending side
	Speak    int  // the tick in which it sends bytes for a hijacked connection, or 0
	Timeouts timeouts

	Script  []step
	Latency time.Duration // of the link, in each direction
}

// Deadlines fall at these times within a tick.
const (
	readOffset  = tick / 4
	writeOffset = 3 * tick / 4
)

type timeouts struct{ Read, Write time.Duration }

type part struct{ Tick, Size int }

// length returns the declared length of the request's body.
func (s *scenario) length() (n int) {
	for _, p := range s.Parts {
		n += p.Size
	}

	if s.Open {
		n += 1000
	}

	return n
}

func (s *scenario) onlyReads() bool { return s.Method == http.MethodGet || s.Method == http.MethodHead }

func (s *scenario) has(actions ...action) bool {
	return slices.ContainsFunc(s.Script, func(st step) bool { return slices.Contains(actions, st.Do) })
}

// A generator draws a scenario.
type generator struct{ *rand.Rand }

func pick[T any](g generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g generator) chance(percent int) bool { return g.IntN(100) < percent }

// size favors the limits of net/http's buffers and of a link's messages.
func (g generator) size() int {
	return max(pick(g, 1, 20, 20, 20, 512, 2048, 4096, 16<<10, 64<<10, 128<<10, 256<<10, 300_000)+pick(g, 0, 0, -1, 1, g.IntN(3000)), 1)
}

func generate(seed uint64) *scenario {
	g := generator{rand.New(rand.NewPCG(seed, 0))}
	s := &scenario{
		Protocol: pick(g, http10, http11, http11, http11, http11TLS, http2TLS, h2cNative, h2cNative, h2cHandler),
		Method:   pick(g, "GET", "GET", "HEAD", "POST", "POST", "POST", "PUT", "DELETE", "OPTIONS", "PURGE"),
		Target:   pick(g, "/", "/a/b?x=1", "//a%2Fb/../c?x=1;y=%zz", "/%E2%82%AC?", "/a%20b"),
		Header:   http.Header{},
		Latency:  pick(g, 0, time.Millisecond),
	}

	for range g.IntN(4) {
		field := pick(g, requestFields...)
		s.Header.Add(field[0], field[1])
	}

	if !s.Protocol.isHTTP2() {
		g.addHTTP1(s)
	}

	if s.Method != http.MethodConnect && g.chance(map[bool]int{true: 10, false: 85}[s.onlyReads()]) {
		g.addBody(s)
	}

	if g.chance(12) {
		s.Leave, s.Halfway = 1+g.IntN(4), s.Protocol == http11 && g.chance(40)
	}

	if s.Expect && s.Leave == continuePatience { // the departure would race with the body
		s.Leave++
	}

	if g.chance(10) {
		s.Timeouts.Read = time.Duration(g.IntN(4))*tick + tick + readOffset - middleOf(0)
	}

	if g.chance(10) {
		s.Timeouts.Write = time.Duration(g.IntN(4))*tick + writeOffset - middleOf(0)
	}

	s.Script = g.script(s)

	return s
}

var requestFields = [][2]string{
	{"X-Forwarded-For", "192.0.2.1"},
	{"X-Forwarded-For", "\xff, 10.0.0.1"},
	{"X-Forwarded-Proto", "https"},
	{"Forwarded", "for=192.0.2.7"},
	{"Cookie", "a=b; c=d"},
	{"Cookie", "e=f"},
	{"Proxy-Authorization", "Basic x"},
	{"Te", "trailers"},
	{"Accept", "text/event-stream"},
	{"Accept-Encoding", "gzip"},
	{"Range", "bytes=5-20"},
	{"If-None-Match", `"tag"`},
	{"Segue-Envelope", "from the client"},
	{"X-Empty", ""},
	{"X-Long", strings.Repeat("long ", 20_000) + "end"},
}

func (g generator) addHTTP1(s *scenario) {
	switch g.IntN(12) {
	case 0:
		s.Header.Set("Connection", "close")
	case 1:
		s.Header.Set("Connection", "keep-alive, X-Hop")
		s.Header.Set("X-Hop", "1")
	case 2, 3:
		s.Header.Set("Connection", "Upgrade")
		s.Header.Set("Upgrade", pick(g, "websocket", "echo", "h2c"))
	case 4:
		s.Target = "http://other.example" + s.Target
	case 5:
		if g.chance(30) {
			s.Method, s.Target = http.MethodConnect, "other.example:443"
		}
	}
}

func (g generator) addBody(s *scenario) {
	at := 0
	for range 1 + g.IntN(3) {
		at += pick(g, 0, 0, 1, 2)
		s.Parts = append(s.Parts, part{at, g.size()})
	}

	s.Chunked = s.Protocol != http10 && g.chance(50)
	s.Trailer = s.Chunked && g.chance(30)
	s.Open = g.chance(20)
	s.Expect = g.chance(20)
}

// script draws the steps of a handler: an ordinary sequence with random steps mixed in.
func (g generator) script(s *scenario) []step {
	var script []step

	add := func(percent int, steps ...step) {
		if g.chance(percent) {
			script = append(script, steps...)
		}

		for g.chance(25) {
			script = append(script, g.step())
		}
	}

	size := g.size()

	add(15, step{Do: enableDuplex})
	add(50, step{Do: pick(g, readAll, readAll, readSome, readLimited), N: g.size()})
	add(50, g.headerStep())
	add(20, step{Do: setHeader, Name: "Content-Length", Value: strconv.Itoa(size + pick(g, 0, 0, 0, -1, 5))})
	add(20, step{Do: setHeader, Name: "Trailer", Value: "Sum, Grpc-Status"})

	if !s.Protocol.isHTTP2() && g.chance(map[bool]int{true: 70, false: 8}[s.Header.Get("Upgrade") != ""]) {
		return append(script, g.hijackSteps(s)...)
	}

	add(60, step{Do: writeStatus, N: g.status()})
	add(70, step{Do: pick(g, write, write, writeString, copyFrom), N: size})
	add(30, step{Do: flush}, step{Do: pause})
	add(25, step{Do: setHeader, Name: pick(g, "Sum", http.TrailerPrefix+"Late", "Grpc-Status"), Value: "7"})
	add(8, step{Do: pick(g, abort, crash)})

	return script
}

func (g generator) status() int {
	return pick(g, 200, 200, 201, 204, 206, 301, 304, 400, 401, 404, 404, 413, 500, 503, 999, 100, 102, 103)
}

func (g generator) headerStep() step {
	field := pick(g, [][2]string{
		{"Content-Type", "application/json"},
		{"Content-Encoding", "gzip"},
		{"Connection", "close"},
		{"Connection", "X-Hop"},
		{"Keep-Alive", "timeout=5"},
		{"Transfer-Encoding", "chunked"},
		{"Set-Cookie", "a=b"},
		{"Link", "</a.css>; rel=preload"},
		{"Proxy-Authenticate", "Basic"},
		{"Content-Length", "many"},
		{"Etag", `"tag"`},
		{"lower-case", "value"},
		{"X-Odd", "line\nbreak \xff"},
		{"Segue-Hijacked", "true"},
	}...)

	if g.chance(20) {
		return step{Do: suppressHeader, Name: pick(g, "Content-Type", "Date", "Content-Length")}
	}

	return step{Do: setHeader, Name: field[0], Value: field[1]}
}

func (g generator) step() step {
	do := pick(g, pause, pause, pause, flush, flush, write, write, writeString, copyFrom, writeStatus, setHeader, readAll, readSome, readSome,
		closeBody, readDeadline, writeDeadline, serveContent, probe)

	switch do { //nolint:exhaustive // the others take a size or nothing
	case setHeader:
		return g.headerStep()
	case writeStatus:
		return step{Do: do, N: g.status()}
	case readDeadline, writeDeadline:
		return step{Do: do, N: g.IntN(4)}
	case write:
		return step{Do: do, N: pick(g, 0, g.size(), g.size())}
	}

	return step{Do: do, N: g.size()}
}

func (g generator) hijackSteps(s *scenario) (script []step) {
	s.Speak = g.IntN(4)
	if s.Parts != nil {
		s.Speak = 0
	}

	if g.chance(50) {
		script = append(script, step{Do: setHeader, Name: "Upgrade", Value: "echo"}, step{Do: writeStatus, N: http.StatusSwitchingProtocols})
	}

	script = append(script, step{Do: hijack})

	for range g.IntN(6) {
		do := pick(g, pause, write, write, readSome, readSome, readAll, readDeadline, writeDeadline, closeWrite, probe)
		if do == readDeadline || do == writeDeadline {
			script = append(script, step{Do: do, N: g.IntN(4)})
		} else {
			script = append(script, step{Do: do, N: g.size()})
		}
	}

	return script
}
