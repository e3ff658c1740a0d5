package hooks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/input"
)

// An Endpoint receives JSON by POST.
type Endpoint struct {
	URL          string
	TokenFile    string // "" for none
	TokenSetting string // name of the setting for TokenFile, for errors
}

// HookEndpoint returns the endpoint of a rollout hook.
func HookEndpoint(address, tokenFile string) Endpoint {
	return Endpoint{URL: address, TokenFile: tokenFile, TokenSetting: "hook-token-file"}
}

// permanentError is a failure that another attempt would repeat.
type permanentError struct{ error }

// busyError is a failure for which the endpoint has asked for a delay.
type busyError struct {
	error

	retryAfter time.Duration
}

// ValidateURL checks the URL. The error does not contain it.
func (e Endpoint) ValidateURL() error {
	switch u, err := url.Parse(e.URL); {
	case err != nil || u.Hostname() == "" || (u.Scheme != "http" && u.Scheme != "https"):
		return errors.New("want a URL that begins with http:// or https:// and a host")
	case u.User != nil:
		return errors.New("the URL contains credentials; put them in the file of " + e.TokenSetting)
	}

	return nil
}

// Token returns the credentials, "" if there is no file. The error contains neither them nor the path, in case an
// operator gave the token itself in place of a path.
func (e Endpoint) Token() (string, error) {
	if e.TokenFile == "" {
		return "", nil
	}

	content, err := os.ReadFile(e.TokenFile)
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}

	token := input.Secret(content)

	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w; give the path of a readable file", e.TokenSetting, err)
	case token == "" || strings.ContainsFunc(token, unicode.IsControl):
		return "", errors.New(e.TokenSetting + ": want one line with a bearer token or USER:PASSWORD")
	}

	return token, nil
}

// post sends a request. It follows no redirect, which would turn a login page into a success, and
// ignores the response body, which may echo the credentials.
func (e Endpoint) post(ctx context.Context, key string, attempt int, body []byte) error {
	req, err := e.newRequest(ctx, key, attempt, body)
	if err != nil {
		return err
	}

	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

	resp, err := client.Do(req)
	if err != nil {
		return withoutURL(err)
	}
	defer resp.Body.Close()

	err = fmt.Errorf("status %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))

	switch code := resp.StatusCode; {
	case code/100 == 2:
		return nil
	case code/100 == 5, code == http.StatusRequestTimeout, code == http.StatusConflict, code == http.StatusTooManyRequests:
		if delay := retryAfter(resp.Header); delay > 0 {
			return busyError{fmt.Errorf("%w, retry after %v", err, delay), delay}
		}

		return err
	}

	return permanentError{err}
}

// retryAfter returns the delay that a response asks for, 0 for none. An absolute time is taken relative to the
// response's Date header, if any, so that clock skew does not matter.
func retryAfter(h http.Header) time.Duration {
	value := h.Get("Retry-After")

	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}

	until, err := http.ParseTime(value)
	if err != nil {
		return 0
	}

	now, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		now = time.Now()
	}

	return max(until.Sub(now), 0)
}

func (e Endpoint) newRequest(ctx context.Context, key string, attempt int, body []byte) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.URL, bytes.NewReader(body))
	if err != nil {
		return nil, withoutURL(err)
	}

	req.Close = true
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", key)
	req.Header.Set(admin.HookAttemptHeader, strconv.Itoa(attempt))

	token, err := e.Token() // read for each request, so that the token can be rotated
	if err != nil {
		return nil, err
	}

	if user, password, ok := strings.Cut(token, ":"); ok {
		req.SetBasicAuth(user, password)
	} else if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}

	return req, nil
}

func withoutURL(err error) error {
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		return urlErr.Err
	}

	return err
}
