package httpapi

import (
	"context"
	"crypto/sha256"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// methods is the handler of a path, by method. GET also answers HEAD.
type methods map[string]http.HandlerFunc

// ServeHTTP implements [http.Handler].
func (m methods) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}

	if h, ok := m[method]; ok {
		h(w, r)

		return
	}

	m.refuse(w, r)
}

// refuse answers with status 405. It is a separate function to keep the stack frame of ServeHTTP small; see
// [Guard.refuse].
func (m methods) refuse(w http.ResponseWriter, r *http.Request) {
	var allowed []string
	for method := range m {
		allowed = append(allowed, method)
	}

	slices.Sort(allowed)
	w.Header().Set("Allow", strings.Join(allowed, ", "))
	WriteProblem(w, ProblemOf(problem(apiwire.CodeMethod, "method %s is not allowed for %s", r.Method, r.URL.Path)))
}

// noPath answers for everything that has no handler.
func noPath(w http.ResponseWriter, r *http.Request) {
	WriteProblem(w, ProblemOf(problem(apiwire.CodeNoPath, "unknown path %s", r.URL.Path)))
}

// A Guard is the outermost handler of a listener. It authenticates requests and limits their concurrency.
type Guard struct {
	next         http.Handler
	token        atomic.Pointer[[]grant] // hashes of the unrestricted tokens, for constant-time comparison; nil for none
	limited      atomic.Pointer[[]grant]
	pages        map[string]http.Handler
	anyHost      bool // accept any Host header, even without a token
	anyUser      bool // accept any local user, even without a token
	origins      *http.CrossOriginProtection
	cors         cors          // origins that are exempt from cross-origin protection
	streamMethod string        // HTTP method of streaming requests, which have their own limit
	inFlight     chan struct{} // semaphore with one element per non-streaming request
	open         syncmap.Map   // its keys have the type *openRequest
}

func newGuard(o Options, next http.Handler) *Guard {
	g := &Guard{
		next: next, pages: o.Pages, anyUser: o.AnyUser,
		origins: http.NewCrossOriginProtection(), inFlight: make(chan struct{}, o.MaxInFlight),
	}
	g.SetToken(o.Token)
	g.SetLimited(o.Limited)

	return g
}

// SetToken sets the token that requests must bear from now on, "" for none. If it has several
// lines, each is accepted. Open requests that have lost their token end.
func (g *Guard) SetToken(token string) {
	if token == "" {
		g.token.Store(nil)

		return
	}

	g.token.Store(new(grantsOf(LimitedToken{Token: token})))
	g.reviewAll()
}

// CheckHost makes a gateway without a token refuse host names, as the admin API does. Call it before serving.
func (g *Guard) CheckHost() { g.anyHost = false }

// ServeHTTP implements [http.Handler].
func (g *Guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if g.cors.handle(w, r) {
		return
	}

	limits, err := g.authenticate(r)
	if err == nil {
		err = g.check(r)
	}

	if limits != nil {
		r = r.WithContext(context.WithValue(r.Context(), grantKey{}, limits))
	}

	if err != nil {
		g.refuse(w, r, err)

		return
	}

	if r.Method == g.streamMethod {
		g.serveRevocable(w, r)

		return
	}

	select {
	case g.inFlight <- struct{}{}:
		defer func() { <-g.inFlight }()
	default:
		g.refuse(w, r, problem(segue.ErrRetry.Code(), "too many concurrent requests on this listener"))

		return
	}

	if g.streamMethod == "" { // any request to the admin API may stream
		g.serveRevocable(w, r)
	} else {
		g.next.ServeHTTP(w, r)
	}
}

// refuse sends an error. It is a separate function to shrink the stack frame of ServeHTTP, which stays on the
// stack of every open event stream. The Go runtime halves a stack only while less than a quarter is in use, so a
// small frame can save much memory for each idle stream.
func (g *Guard) refuse(w http.ResponseWriter, r *http.Request, err error) {
	p := ProblemOf(err)
	if p.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="segue"`)

		if g.pages[r.URL.Path] != nil { // make the browser prompt for the token
			w.Header().Set("WWW-Authenticate", `Basic realm="segue", charset="UTF-8"`)
		}
	}

	WriteProblem(w, p)
}

// authenticate checks the token of a request, or its user if the listener has no token. It returns the restrictions of a
// [LimitedToken], or nil for full access.
func (g *Guard) authenticate(r *http.Request) (limits *grant, err error) {
	token := g.token.Load()
	if token == nil {
		if !g.anyUser {
			err = checkUser(r.Context())
		}

		return limits, err
	}

	sum, found, wrong := g.tokenOf(r)

	switch {
	case !found && g.pages[r.URL.Path] != nil:
		err = problem(apiwire.CodeUnauthorized, "authentication required: use this listener's token as the password, with any user name")
	case !found:
		err = problem(apiwire.CodeUnauthorized, "this listener requires a bearer token")
	case grantFor(*token, sum) == nil:
		limits = grantFor(*g.limited.Load(), sum)
		if limits == nil {
			err = problem(apiwire.CodeUnauthorized, "%s", wrong)
		}
	}

	return limits, err
}

// tokenOf returns the hash of a request's token, and the text for the case that it is wrong.
func (g *Guard) tokenOf(r *http.Request) (sum tokenHash, found bool, wrong string) {
	given, found := bearerToken(r)
	wrong = "the bearer token is wrong"

	if !found && g.forBrowsers(r) {
		_, given, found = r.BasicAuth()
		wrong = "wrong password: use this listener's token"
	}

	return sha256.Sum256([]byte(strings.TrimSpace(given))), found, wrong
}

// bearerToken accepts the scheme in any letter case, as RFC 9110 requires.
func bearerToken(r *http.Request) (token string, found bool) {
	scheme, token, found := strings.Cut(r.Header.Get("Authorization"), " ")

	return token, found && strings.EqualFold(scheme, "Bearer")
}

func (g *Guard) check(r *http.Request) error {
	if g.token.Load() == nil && !g.anyHost && !localHost(r) {
		return problem(apiwire.CodeForbidden, "host name %q is not allowed: to prevent DNS rebinding, a listener without a token "+
			"accepts only an IP address or localhost", r.Host)
	}

	if err := g.origins.Check(r); err != nil && !g.cors.allows(r) {
		return problem(apiwire.CodeForbidden,
			"cross-origin request denied; only the gateway can allow origins, with gateway-origins: %v", err)
	}

	if _, err := url.ParseQuery(r.URL.RawQuery); err != nil { // r.URL.Query would silently drop a malformed parameter
		return badRequest("invalid query string; percent-encode its values: %v", err)
	}

	return nil
}

// forBrowsers reports whether a request may use HTTP Basic authentication. Browsers resend those credentials
// automatically, even in cross-site requests, so they are accepted only for reads.
func (g *Guard) forBrowsers(r *http.Request) bool {
	return (r.Method == http.MethodGet || r.Method == http.MethodHead) &&
		(g.pages[r.URL.Path] != nil || (len(g.pages) > 0 && r.URL.Path == pathEvents))
}

// localHost reports whether the request reaches the server by IP address, as localhost, or through a unix socket.
// A web page that uses DNS rebinding sends its own host name instead.
func localHost(r *http.Request) bool {
	if addr, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok && addr.Network() == "unix" {
		return true
	}

	host := r.Host
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}

	return host == "localhost" || net.ParseIP(strings.Trim(host, "[]")) != nil
}
