package admin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/internal/text/scrub"
)

const (
	idleTimeout  = 2 * time.Minute
	dialTimeout  = 5 * time.Second
	eventTimeout = 3 * apiwire.EventBeat // longest silence between lines of an event stream
	maxEvent     = 1 << 20               // bytes of one line of a stream
)

// ErrUnreachable means that the address cannot be reached or does not serve the admin API. If the
// connection broke during a request, the outcome of the request is unknown.
var ErrUnreachable = errors.New("cannot reach the admin API")

// ClientConfig configures a [Client].
type ClientConfig struct {
	// Addr is the admin address of any node: http://host:port, https://host:port, unix:///path, or
	// host:port for plain HTTP. Required.
	Addr string

	// Token is the bearer token, if the node requires one.
	Token string

	// Actor identifies the caller in audit records. Optional.
	Actor string

	// Progress applies to Plan, StartRollout and UndoRollout, whose checks can take long if there are many
	// processes. While the checks run, these methods return an error with the code "retry" that describes the
	// progress, and the caller should repeat the request. They return that error after about a second if Progress
	// is set, and otherwise after up to 15 seconds.
	Progress bool

	// Roots are the certificate authorities trusted for HTTPS. Default: the system roots.
	Roots *x509.CertPool

	// Dial replaces the default dialer and disables proxies. Optional.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
}

// Client calls the admin API of one node. It is safe for concurrent use.
type Client struct {
	base  string // URL without a trailing slash
	name  string // the configured address, for error messages
	token string
	actor string
	http  *http.Client

	progress bool
}

// NewClient returns a client. It does not connect until the first request.
func NewClient(c ClientConfig) (*Client, error) {
	dialer := &net.Dialer{Timeout: dialTimeout}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext, MaxIdleConnsPerHost: 2, IdleConnTimeout: idleTimeout,
		TLSHandshakeTimeout: dialTimeout, ExpectContinueTimeout: eventTimeout, ForceAttemptHTTP2: true,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: c.Roots},
	}

	base := c.Addr

	if path, unix := strings.CutPrefix(base, apiwire.UnixPrefix); unix {
		base = "http://localhost"
		transport.Proxy = nil
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "unix", path)
		}
	} else if !strings.Contains(base, "://") {
		base = "http://" + base
	}

	if c.Dial != nil {
		transport.Proxy, transport.DialContext = nil, c.Dial
	}

	u, err := url.Parse(base)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || strings.ContainsAny(base, "?#") || u.User != nil {
		return nil, fmt.Errorf("invalid address %q: want http://host:port, https://host:port, host:port or unix:///path, "+
			"without credentials or a query",
			scrub.URL(c.Addr))
	}

	return &Client{
		base: strings.TrimRight(base, "/"), name: c.Addr, token: c.Token, actor: c.Actor, progress: c.Progress,
		http: &http.Client{
			Transport:     transport,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}, nil
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }
