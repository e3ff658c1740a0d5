package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/httpapi"
)

// Timeouts and backoff of a request.
const (
	callTimeout = 30 * time.Second // including retries
	tryTimeout  = 10 * time.Second // for one attempt
	retryFirst  = 2 * time.Millisecond
	retryMost   = 250 * time.Millisecond
)

const (
	kind      = "campaign"
	maxReply  = 1 << 20 // bytes
	maxConns  = 256     // idle connections per gateway
	connsIdle = 90 * time.Second
)

// A caller sends requests through gateways to campaigns, the processes of the donation example. Like a load
// balancer with affinity, it prefers the node that last answered for the campaign, and otherwise uses round robin.
// It is safe for concurrent use.
type caller struct {
	client   *http.Client
	timeout  time.Duration // limits a call with its retries
	turn     atomic.Uint64
	gateways atomic.Pointer[gateways]
	owners   sync.Map      // key of a campaign -> name of the node that answered last
	retried  atomic.Uint64 // attempts beyond the first
}

// gateways holds the gateway addresses, as host:port.
type gateways struct {
	all []string
	of  map[string]string // keyed by the host part of the node's name
}

func newCaller() *caller {
	dialer := &net.Dialer{Timeout: tryTimeout}

	return &caller{timeout: callTimeout, client: &http.Client{Transport: &http.Transport{
		DialContext: dialer.DialContext, MaxIdleConnsPerHost: maxConns, IdleConnTimeout: connsIdle,
	}}}
}

// use directs subsequent requests to the gateways of these nodes.
func (c *caller) use(group ...*process) {
	g := gateways{of: map[string]string{}}
	for _, p := range group {
		g.all = append(g.all, p.Addrs.Gateway)
		g.of[p.Addrs.Gossip] = p.Addrs.Gateway
	}

	c.gateways.Store(&g)
}

// next returns a gateway for a request.
func (c *caller) next() string {
	all := c.gateways.Load().all

	return all[c.turn.Add(1)%uint64(len(all))]
}

// nearest returns the gateway of the campaign's last known owner, or else the next gateway.
func (c *caller) nearest(key string) string {
	if owner, ok := c.owners.Load(key); ok {
		name, _ := segue.ParseNodeName(owner.(string))
		if g, ok := c.gateways.Load().of[name.Host]; ok {
			return g
		}
	}

	return c.next()
}

// errRefused marks responses that must not be retried.
var errRefused = errors.New("refused")

// call sends a message to a campaign, with retries, and decodes the answer into reply. It returns the name of the
// campaign's owner. A request with an ID takes effect once despite retries; a request without an ID must be
// read-only.
func (c *caller) call(ctx context.Context, key, message, id string, in, reply any) (owner string, err error) {
	body, err := json.Marshal(in)
	if err != nil {
		return "", fmt.Errorf("encode %s: %w", message, err)
	}

	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()

	path := httpapi.CallPath(segue.Address{Kind: kind, Key: key}, message)
	backoff := clock.Backoff{Min: retryFirst, Max: retryMost}

	for gateway := c.nearest(key); ; gateway = c.next() {
		owner, err = c.try(ctx, gateway, path, id, body, reply)
		if err == nil || errors.Is(err, errRefused) || !backoff.Wait(ctx) {
			break
		}

		c.retried.Add(1)
	}

	if err != nil {
		return "", fmt.Errorf("%s to %s: %w", message, key, err)
	}

	c.owners.Store(key, owner)

	return owner, nil
}

// try sends a request once.
func (c *caller) try(ctx context.Context, gateway, path, id string, body []byte, reply any) (owner string, err error) {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+gateway+path, bytes.NewReader(body))
	if err != nil {
		return "", fmt.Errorf("build the request: %w", err)
	}

	req.Header.Set("Content-Type", "application/json")

	if id != "" {
		req.Header.Set("Segue-Request-Id", id)
	}

	resp, err := c.client.Do(req)
	if err != nil {
		return "", fmt.Errorf("send: %w", err)
	}
	defer resp.Body.Close()

	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxReply))
	if err != nil {
		return "", fmt.Errorf("read the response: %w", err)
	}

	if resp.StatusCode != http.StatusOK {
		return "", problem(resp.StatusCode, answer)
	}

	if err := json.Unmarshal(answer, reply); err != nil {
		return "", fmt.Errorf("%w: unexpected response: %w", errRefused, err)
	}

	return resp.Header.Get("Segue-Owner"), nil
}

// problem converts an error response to an error.
func problem(status int, answer []byte) error {
	var p admin.Problem
	if err := json.Unmarshal(answer, &p); err != nil {
		p.Detail = "the error response is not a JSON problem"
	}

	err := fmt.Errorf("status %d, %s: %w", status, p.Code, segue.FromCode(p.Code, p.Detail))

	switch status {
	case http.StatusServiceUnavailable, http.StatusTooManyRequests, http.StatusGatewayTimeout, http.StatusBadGateway:
		return err
	}

	return fmt.Errorf("%w: %w", errRefused, err)
}

// close closes idle connections.
func (c *caller) close() { c.client.CloseIdleConnections() }
