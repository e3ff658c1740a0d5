package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

const maxReply = 64 << 20

type request struct {
	path, id                     string
	body                         []byte
	messageVersion, replyVersion uint32
}

// A class decides whether a failed attempt is retried.
type class uint8

const (
	final       class = iota
	transient         // retried until the deadline
	interrupted       // the gateway stopped or crashed during the request
	unserved          // only a gateway with another release or configuration can help
)

type failure struct {
	err        error
	class      class
	mayHaveRun bool
	retryAfter time.Duration
}

func (c *Client) attempt(ctx context.Context, gateway string, req *request, timeout time.Duration) ([]byte, *failure) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	r, err := http.NewRequestWithContext(ctx, http.MethodPost, gateway+req.path, bytes.NewReader(req.body))
	if err != nil {
		return nil, &failure{err: err}
	}

	deadline, _ := ctx.Deadline()

	// The gateway times out slightly earlier, so that its error arrives before the client's deadline.
	r.Header.Set("Segue-Timeout", fmt.Sprintf("%dms", max(time.Until(deadline).Milliseconds()*9/10, 1)))
	r.Header.Set("Segue-Request-Id", req.id)
	r.Header.Set("Segue-Message-Version", strconv.FormatUint(uint64(req.messageVersion), 10))
	r.Header.Set("Segue-Reply-Version", strconv.FormatUint(uint64(req.replyVersion), 10))
	r.Header.Set("Content-Type", "application/json")

	if c.cfg.Token != "" {
		r.Header.Set("Authorization", "Bearer "+c.cfg.Token)
	}

	resp, err := c.http.Do(r)
	if err != nil {
		return nil, transportFailure(ctx, err)
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxReply+1))

	switch {
	case err != nil:
		return nil, transportFailure(ctx, fmt.Errorf("read the reply from %s: %w", gateway, err))
	case len(body) > maxReply:
		return nil, &failure{err: fmt.Errorf("the reply exceeds %d bytes: %w", maxReply, segue.ErrTooLarge), mayHaveRun: true}
	case resp.StatusCode == http.StatusOK:
		return body, nil
	}

	var p admin.Problem
	if json.Unmarshal(body, &p) != nil || !strings.HasPrefix(p.Type, "urn:segue:") {
		return nil, proxyFailure(gateway, resp.StatusCode)
	}

	return nil, problemFailure(&p)
}

func transportFailure(ctx context.Context, err error) *failure {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return &failure{err: err, class: transient}
	}

	if errors.As(err, new(*tls.CertificateVerificationError)) || errors.Is(err, http.ErrSchemeMismatch) {
		return &failure{err: err, class: unserved}
	}

	if ctx.Err() != nil {
		return &failure{err: err, class: transient, mayHaveRun: true}
	}

	return &failure{err: err, class: interrupted, mayHaveRun: true}
}

// proxyFailure classifies a response that did not come from a gateway.
func proxyFailure(gateway string, status int) *failure {
	f := &failure{
		err:   fmt.Errorf("%s returned HTTP %d without a Segue error; check the address and any proxy", gateway, status),
		class: unserved, mayHaveRun: status >= http.StatusInternalServerError,
	}

	switch status {
	case http.StatusBadGateway:
		f.class = interrupted
	case http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		f.class = transient
	}

	return f
}

func problemFailure(p *admin.Problem) *failure {
	f := &failure{err: &admin.ProblemError{Problem: *p}}
	if errors.Is(f.err, segue.ErrHandler) {
		return f
	}

	// A gateway retries inside the cluster. If one of those attempts may have run, only the text of Detail says
	// so, not the code.
	f.mayHaveRun = wiretext.MayHaveRun(p.Detail)

	switch p.Code {
	case segue.ErrStorage.Code():
		f.class = transient
		f.mayHaveRun = true
		f.retryAfter = time.Duration(p.RetryAfter) * time.Second
	case segue.ErrDeadline.Code():
		f.class, f.mayHaveRun = transient, true
	case segue.ErrOutcomeUnknown.Code():
		f.mayHaveRun = true
		if !wiretext.IsPoisonRequest(p.Detail) {
			f.class = interrupted
		}
	case segue.ErrNotYetServed.Code(), segue.ErrKindNotServed.Code():
		f.class = unserved
	case segue.ErrInternal.Code(), segue.ErrTooLarge.Code(): // both can occur after the handler has run
		f.mayHaveRun = true
	default:
		if p.RetryAfter > 0 {
			f.class, f.retryAfter = transient, time.Duration(p.RetryAfter)*time.Second
		}
	}

	return f
}
