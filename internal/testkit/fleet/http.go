package fleet

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// A Response is an HTTP response that was read completely. It is zero if there was none.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// Get sends a request with headers given as pairs of name and value; those without a value are
// left out. If the status is not 200, it returns the response and an error.
func Get(ctx context.Context, c *http.Client, url string, headers ...string) (Response, error) {
	return send(ctx, c, http.MethodGet, url, "", headers)
}

// Post is like [Get], with a body.
func Post(ctx context.Context, c *http.Client, url, body string, headers ...string) (Response, error) {
	return send(ctx, c, http.MethodPost, url, body, headers)
}

func send(ctx context.Context, c *http.Client, method, url, body string, headers []string) (Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return Response{}, err
	}

	for pair := range slices.Chunk(headers, 2) {
		if pair[1] != "" {
			req.Header.Set(pair[0], pair[1])
		}
	}

	resp, err := c.Do(req)
	if err != nil {
		return Response{}, err
	}
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return Response{}, err
	}

	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s answers %s: %s", req.URL.Redacted(), resp.Status, text)
	}

	return Response{resp.StatusCode, resp.Header, text}, err
}
