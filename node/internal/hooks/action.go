package hooks

import (
	"bytes"
	"context"
	"encoding/json"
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
	"github.com/segue-cluster/segue/internal/input"
	"github.com/segue-cluster/segue/internal/scrub"
)

// An Action is what a hook does. If it has both, the function runs before the request.
type Action struct {
	Func func(context.Context, admin.HookCall) error
	URL  string
}

// permanentError is a failure that another attempt would repeat.
type permanentError struct{ error }

// busyError is a failure for which the endpoint has asked for a delay.
type busyError struct {
	error

	retryAfter time.Duration
}

// describe returns the action as the ledger shows it. The path of a webhook is often its secret.
func (a Action) describe() string {
	switch {
	case a.URL == "":
		return "function"
	case a.Func == nil:
		return scrub.Origin(a.URL)
	}

	return "function, " + scrub.Origin(a.URL)
}

// ValidateURL checks the URL of a hook. The error does not contain it.
func ValidateURL(address string) error {
	switch u, err := url.Parse(address); {
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https":
		return errors.New("want a URL that begins with http:// or https:// and a host")
	case u.User != nil:
		return errors.New("the URL contains credentials; put them in the file of hook-token-file")
	}

	return nil
}

// ReadToken returns the credentials in a file. The error contains neither them nor the path,
// which may be a token in the wrong setting.
func ReadToken(file string) (string, error) {
	content, err := os.ReadFile(file)
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}

	token := input.Secret(content)

	switch {
	case err != nil:
		return "", fmt.Errorf("hook-token-file: %w; give the path of a readable file", err)
	case token == "" || strings.ContainsFunc(token, unicode.IsControl):
		return "", errors.New("hook-token-file: want one line with a bearer token or USER:PASSWORD")
	}

	return token, nil
}

// run makes one attempt. It returns when ctx is done, even if the function does not.
func (a Action) run(ctx context.Context, call admin.HookCall, tokenFile string) error {
	if a.Func != nil {
		done := make(chan error, 1)

		go func() {
			err := errors.New("the function exited its goroutine")

			defer func() {
				if p := recover(); p != nil {
					err = permanentError{fmt.Errorf("panic: %v", p)}
				}

				done <- err
			}()

			err = a.Func(ctx, call)
		}()

		select {
		case err := <-done:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	if a.URL == "" {
		return nil
	}

	if err := post(ctx, a.URL, call, tokenFile); err != nil {
		return fmt.Errorf("POST %s: %w", scrub.Origin(a.URL), err)
	}

	return nil
}

// post sends a call. It follows no redirect, which would turn a login page into a success, and
// ignores the response body, which may echo the credentials.
func post(ctx context.Context, address string, call admin.HookCall, tokenFile string) error {
	req, err := newRequest(ctx, address, call, tokenFile)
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

// retryAfter returns the delay that a response asks for, 0 for none. A date is read by the
// endpoint's clock if the response has that.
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

func newRequest(ctx context.Context, address string, call admin.HookCall, tokenFile string) (*http.Request, error) {
	attempt := call.Attempt
	call.Attempt = 1 // an endpoint may refuse an idempotency key that returns with another body

	body, err := json.Marshal(call)
	if err != nil {
		return nil, fmt.Errorf("encode the call: %w", err)
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return nil, withoutURL(err)
	}

	req.Close = true
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", call.Key)
	req.Header.Set(admin.HookAttemptHeader, strconv.Itoa(attempt))

	if tokenFile == "" {
		return req, nil
	}

	token, err := ReadToken(tokenFile) // for each request, so that it can be rotated
	if err != nil {
		return nil, err
	}

	if user, password, ok := strings.Cut(token, ":"); ok {
		req.SetBasicAuth(user, password)
	} else {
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
