package admin

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"mime"
	"net/http"
	"net/url"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// maxResponse is the size limit of a response, in bytes.
const maxResponse = 32 << 20

// fetch sends a request and decodes its response.
func fetch[T any](ctx context.Context, c *Client, method, path string, in any) (T, error) {
	var out T

	resp, err := c.send(ctx, method, path, in)
	if err != nil {
		return out, err
	}
	defer resp.Body.Close()

	answer, err := io.ReadAll(io.LimitReader(resp.Body, responseLimit(&out)+1))
	if err != nil {
		return out, c.transportError(ctx, err)
	}

	return out, c.read(resp, answer, &out)
}

// send sends one request. The caller closes the body of the response.
func (c *Client) send(ctx context.Context, method, path string, in any) (*http.Response, error) {
	var body io.Reader = http.NoBody

	if in != nil {
		b, err := json.Marshal(in)
		if err != nil {
			return nil, fmt.Errorf("encode the request: %w", err)
		}

		body = bytes.NewReader(b)
	}

	req, err := c.request(ctx, method, path, body)
	if err != nil {
		return nil, err
	}

	if in != nil {
		req.Header.Set("Content-Type", "application/json")
	}

	resp, err := c.http.Do(req)
	if err != nil {
		return nil, c.transportError(ctx, err)
	}

	return resp, nil
}

// fetchLines sends a request and yields each line of a JSON Lines response. It stops at an error.
func fetchLines[T any](ctx context.Context, c *Client, method, path string, in any) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		resp, err := c.send(ctx, method, path, in)
		if err != nil {
			yield(*new(T), err)

			return
		}
		defer resp.Body.Close()

		if resp.Header.Get("Content-Type") == apiwire.TypeJSONL {
			resp.Header.Set("Content-Type", "application/json") // c.read gets one line at a time, which is plain JSON
		}

		lines := bufio.NewScanner(resp.Body)
		lines.Buffer(nil, maxResponse)

		for lines.Scan() {
			var v T
			if err := c.read(resp, lines.Bytes(), &v); !yield(v, err) || err != nil {
				return
			}
		}

		if err := lines.Err(); err != nil {
			yield(*new(T), c.transportError(ctx, err))
		} else if resp.StatusCode/100 != 2 { // an error without a body, as from a proxy
			yield(*new(T), c.read(resp, nil, nil))
		}
	}
}

// request builds an HTTP request that asks for a JSON response and carries the client's token and actor.
func (c *Client) request(ctx context.Context, method, path string, body io.Reader) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.base+path, body)
	if err != nil {
		return nil, fmt.Errorf("build the request: %w", err)
	}

	req.Header.Set("Accept", "application/json, "+ProblemType)
	req.Header.Set("User-Agent", "segue/"+segue.Version)

	if c.actor != "" {
		req.Header.Set(apiwire.HeaderActor, url.PathEscape(c.actor))
	}

	if c.progress {
		req.Header.Set(apiwire.HeaderProgress, "true")
	}

	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}

	return req, nil
}

// transportError describes a request that got no complete response.
func (c *Client) transportError(ctx context.Context, err error) error {
	if ctx.Err() != nil && !errors.Is(context.Cause(ctx), errSilent) {
		return fmt.Errorf("no response from %s: %w", c.name, ctx.Err())
	}

	if ue, ok := errors.AsType[*url.Error](err); ok {
		err = ue.Err // drop the URL, because the error below already names the address
	}

	return fmt.Errorf("%w at %s: %w", ErrUnreachable, c.name, err)
}

// read decodes answer, the body of resp, into out, or returns the error that the response stands for.
func (c *Client) read(resp *http.Response, answer []byte, out any) error {
	mediaType, _, err := mime.ParseMediaType(resp.Header.Get("Content-Type"))

	switch {
	case int64(len(answer)) > responseLimit(out):
		return fmt.Errorf("%w at %s: the response exceeds %d bytes", ErrUnreachable, c.name, responseLimit(out))
	case err == nil && mediaType == ProblemType:
		var p Problem
		if err := json.Unmarshal(answer, &p); err != nil {
			return fmt.Errorf("%w at %s: failed to decode the error response: %w", ErrUnreachable, c.name, err)
		}

		return &ProblemError{Problem: p.withVersionHint()}
	case resp.StatusCode == http.StatusBadRequest && bytes.Contains(answer, []byte("HTTP request to an HTTPS server")):
		return fmt.Errorf("%w at %s: the server uses TLS; prefix the address with https://", ErrUnreachable, c.name)
	case err != nil || mediaType != "application/json" || resp.StatusCode/100 != 2:
		return fmt.Errorf("%w at %s: got status %q with content type %q; check that this is a node's admin address",
			ErrUnreachable, c.name, resp.Status, resp.Header.Get("Content-Type"))
	}

	if err := json.Unmarshal(answer, out); err != nil {
		return fmt.Errorf("%w at %s: failed to decode the response: %w", ErrUnreachable, c.name, err)
	}

	return nil
}
