package client

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// Defaults and limits of [Config].
const (
	DefaultTimeout        = 30 * time.Second
	DefaultAttemptTimeout = 10 * time.Second
	// MaxTimeout keeps retries well within the time for which any release of Segue remembers a request ID. A later
	// retry could run the request again.
	MaxTimeout = time.Minute
)

const (
	idleConnections = 64
	idleTimeout     = 30 * time.Second

	// With HTTP/2, all calls to a gateway share one connection. Pings detect and close a dead connection before
	// the attempts on it time out, so that their retries get a new one.
	pingAfter   = 2 * time.Second
	pingTimeout = 3 * time.Second
)

// ErrUnauthorized matches a call whose token is missing or wrong.
var ErrUnauthorized = admin.ErrUnauthorized

// Config holds the parameters of a [Client].
type Config struct {
	// Gateways lists nodes of one cluster, or load balancers, as host:port or as HTTP or HTTPS
	// URLs. The client picks one at random and uses it until an attempt fails. Required.
	Gateways []string
	// Token is the gateways' bearer token. Default: none.
	Token string
	// Errors are the service's declared errors, for [errors.Is] and [errors.As].
	Errors segue.ErrorDecls
	// Timeout limits a call with all its retries; its context may end it sooner. Default
	// [DefaultTimeout], at most [MaxTimeout].
	Timeout time.Duration
	// AttemptTimeout limits one attempt. With several gateways, an attempt also gets at most
	// half of the call's time. Default [DefaultAttemptTimeout].
	AttemptTimeout time.Duration
	// Transport sends the requests. Set it for custom TLS or tracing. Default: a private
	// connection pool.
	Transport http.RoundTripper
}

// A Client sends calls to one cluster. It is safe for concurrent use.
type Client struct {
	cfg       Config // with Gateways normalized to base URLs
	http      http.Client
	preferred atomic.Int64 // index into cfg.Gateways
}

// New validates cfg and returns a client. It opens no connection.
func New(cfg Config) (*Client, error) {
	cfg.Gateways = slices.Clone(cfg.Gateways)
	cfg.Errors = slices.Clone(cfg.Errors)
	cfg.Token = strings.TrimSpace(cfg.Token)
	cfg.Timeout, cfg.AttemptTimeout = cmp.Or(cfg.Timeout, DefaultTimeout), cmp.Or(cfg.AttemptTimeout, DefaultAttemptTimeout)

	errs := cfg.problems()

	for i, gateway := range cfg.Gateways {
		var ok bool
		cfg.Gateways[i], ok = baseURL(gateway)
		if !ok { // the error omits the address, which may contain a password
			errs = append(errs, fmt.Errorf("gateway %d: want host:port, or an HTTP or HTTPS URL without credentials or query", i+1))
		}
	}

	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("client: config: %w", err)
	}

	if cfg.Transport == nil {
		cfg.Transport = &http.Transport{
			Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: idleConnections, IdleConnTimeout: idleTimeout,
			HTTP2: &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
		}
	}

	c := &Client{cfg: cfg, http: http.Client{
		Transport: cfg.Transport,
		// Redirects are not followed: one could turn the POST into a GET, which the gateway treats as a
		// subscription to a query.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	c.preferred.Store(rand.Int64N(int64(len(cfg.Gateways))))

	return c, nil
}

// Close closes idle connections. Calls in progress continue.
func (c *Client) Close() { c.http.CloseIdleConnections() }

func (cfg *Config) problems() []error {
	errs := []error{cfg.Errors.Validate()}

	if len(cfg.Gateways) == 0 {
		errs = append(errs, errors.New("no gateways: list the --gateway address of at least one node"))
	}

	if cfg.Timeout < 0 || cfg.Timeout > MaxTimeout {
		errs = append(errs, fmt.Errorf("timeout %v: want 0 to %v", cfg.Timeout, MaxTimeout))
	}

	if cfg.AttemptTimeout < 0 {
		errs = append(errs, fmt.Errorf("attempt timeout %v is negative", cfg.AttemptTimeout))
	}

	if strings.ContainsFunc(cfg.Token, unicode.IsControl) {
		errs = append(errs, errors.New("the token contains a control character"))
	}

	return errs
}

func baseURL(gateway string) (string, bool) {
	gateway = strings.TrimSpace(gateway)
	if !strings.Contains(gateway, "://") {
		gateway = "http://" + gateway
	}

	u, err := url.Parse(gateway)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.User != nil || strings.ContainsAny(gateway, "?#") {
		return "", false
	}

	return strings.TrimRight(u.String(), "/"), true
}
