package gates

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

const (
	checkTimeout = 5 * time.Second // for an HTTP check
	maxCheck     = 16 << 20        // bytes of its response
	maxRedirects = 10
)

var errTooLarge = fmt.Errorf("response exceeds %d MiB; aggregate the query, for example with min()", maxCheck>>20)

// A prober evaluates URL gates.
type prober struct {
	sealer          sealer
	credentialsFile string
	timeout         time.Duration // limit for one request; 0 for checkTimeout
}

func (ev *Evaluator) prober() *prober {
	return &prober{sealer: ev.Cluster, credentialsFile: ev.CredentialsFile}
}

// lacksCredentials reports whether a gate needs a line of gate-credentials-file that this node does
// not have, as happens when the new release is the first with that setting.
func (p *prober) lacksCredentials(g gate.Gate) bool {
	target, needsFile, _ := unseal(p.sealer, g) // probe reports the errors
	creds, _ := readCredentials(p.credentialsFile)

	return needsFile && !creds.cover(target)
}

// probe sends the request of a gate. An error means that the response, if any, says nothing about the
// release. No result contains credentials.
func (p *prober) probe(ctx context.Context, g gate.Gate) (verdict gate.Verdict, why string, err error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(p.timeout, checkTimeout))
	defer cancel()

	target, _, err := unseal(p.sealer, g)
	if err != nil {
		return gate.NoData, "", err
	}

	creds, err := readCredentials(p.credentialsFile)
	if err != nil {
		return gate.NoData, "", err
	}

	r, err := get(ctx, target, creds)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok { // unwrap the error, which quotes the URL with its credentials
			err = u.Err
		}

		return gate.NoData, "", errors.New("request failed: " + creds.maskEchoes(target, err.Error()))
	}

	shown := gate.Display(g.String())

	switch {
	case r.redirected && strings.HasPrefix(r.Header.Get("Content-Type"), "text/html"):
		err = errors.New("redirected to an HTML page, probably a login; add credentials to gate-credentials-file")
	case slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired}, r.StatusCode):
		err = fmt.Errorf("access denied (%s); check the credentials in the URL or in gate-credentials-file", r.status())
	case r.StatusCode == http.StatusTooManyRequests, r.StatusCode/100 == 3:
		err = fmt.Errorf("server returned %s", r.status())
	case isPrometheus(target):
		return readPrometheus(shown, r, func(text string) string { return creds.maskEchoes(target, text) })
	case r.StatusCode/100 != 2:
		return gate.Fail, shown + " returned " + r.status(), nil
	case r.truncated && bytes.Contains(r.body, []byte(`"resultType"`)):
		err = errTooLarge
	default:
		verdict, why = gate.ReadCheck(shown, r.body)
	}

	return verdict, why, err
}

// A response has been read and closed.
type response struct {
	*http.Response

	body                  []byte
	redirected, truncated bool
}

func (r *response) status() string {
	return strings.TrimSpace(fmt.Sprint(r.StatusCode, " ", http.StatusText(r.StatusCode)))
}

func get(ctx context.Context, target string, creds credentials) (*response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, http.NoBody)
	if err != nil {
		return nil, err
	}

	req.URL.RawQuery = escapeQuery(req.URL.RawQuery)

	r := &response{}
	client := http.Client{Transport: creds, CheckRedirect: func(next *http.Request, via []*http.Request) error {
		r.redirected = true
		if len(via) >= maxRedirects {
			return http.ErrUseLastResponse
		}

		next.Header.Del("Referer") // the header would reveal any token in the previous URL's query

		return nil
	}}

	r.Response, err = client.Do(req)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()

	r.body, err = io.ReadAll(io.LimitReader(r.Body, maxCheck+1))
	r.truncated = len(r.body) > maxCheck

	return r, err
}

// escapeQuery percent-encodes the bytes that a query string must not contain, so that PromQL can be
// written as it is.
func escapeQuery(query string) string {
	var b strings.Builder

	for _, c := range []byte(query) {
		if c <= ' ' || c > '~' || strings.IndexByte("\"<>\\^`{|}[]", c) >= 0 {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}

	return b.String()
}
