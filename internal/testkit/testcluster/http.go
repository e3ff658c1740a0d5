package testcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// A Response is an HTTP response that was read to its end.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// HTTPClient returns a client that can reach the addresses in [node.Node.Addrs].
func (n *Node) HTTPClient() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: n.dial, DisableKeepAlives: true}}
}

// Request sends one request with [Node.HTTPClient]. The target is an address followed by a path,
// and header holds pairs of name and value.
func (n *Node) Request(ctx context.Context, method, target, body string, header ...string) (Response, error) {
	ctx, cancel := context.WithTimeout(ctx, WaitTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, method, "http://"+target, strings.NewReader(body))
	if err != nil {
		return Response{}, fmt.Errorf("request to %s: %w", n.Name(), err)
	}

	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}

	resp, err := n.HTTPClient().Do(req)
	if err != nil {
		return Response{}, fmt.Errorf("request to %s: %w", n.Name(), err)
	}

	text, err := io.ReadAll(resp.Body)

	return Response{Status: resp.StatusCode, Header: resp.Header, Body: string(text)}, errors.Join(err, resp.Body.Close())
}

// Probe sends a GET request for path to the node's ops listener, which serves health checks and metrics. If the
// request fails, it returns 0 and the reason.
func (n *Node) Probe(ctx context.Context, path string) (status int, text string) {
	resp, err := n.Request(ctx, http.MethodGet, n.Addrs().Ops+path, "")
	if err != nil {
		return 0, err.Error()
	}

	return resp.Status, resp.Body
}

// Ready probes the node once, and returns the reason if it is not ready.
func (n *Node) Ready(ctx context.Context) error {
	resp, err := n.Request(ctx, http.MethodGet, n.Addrs().Ops+"/readyz", "")
	if err == nil && resp.Status != http.StatusOK {
		return fmt.Errorf("%s is not ready: %s", n.Name(), resp.Body)
	}

	return err
}
