package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// The pause between two attempts doubles from the first value to the second.
const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = 200 * time.Millisecond
)

// A CallError is a failed attempt at a call.
type CallError struct {
	Gateway string     // empty if there was none
	Status  int        // 0 if there was no response
	Code    segue.Code // empty unless the response has one
	Err     error
}

// Error implements error.
func (e *CallError) Error() string { return e.Err.Error() }

// Unwrap returns e.Err.
func (e *CallError) Unwrap() error { return e.Err }

// Transient is a [Config.Retry] for attempts without a response, and for the statuses that ask
// for a retry.
func Transient(e *CallError) bool {
	return e.Status == 0 || e.Status == http.StatusServiceUnavailable || e.Status == http.StatusGatewayTimeout ||
		e.Status == http.StatusTooManyRequests
}

// Missing reports whether a call failed because its process is lost or does not exist.
func Missing(err error) bool {
	e, ok := errors.AsType[*CallError](err)

	return ok && (e.Status == http.StatusGone || e.Status == http.StatusNotFound)
}

// Rejected reports whether a call failed because its handler returned an error.
func Rejected(err error) bool {
	e, ok := errors.AsType[*CallError](err)

	return ok && e.Code == segue.CodeOf(segue.ErrHandler)
}

// A request is a message to the process of a [Campaign]. Its id is the idempotency key, which is empty for a
// query.
type request struct {
	key, message, id, body string
}

// call sends a request and decodes the reply.
func call[Reply any](ctx context.Context, w *Workload, r request) (Reply, error) {
	var reply Reply

	began := time.Now()
	body, err := w.send(ctx, r)
	took := time.Since(began)

	w.count(func(s *Stats) { s.Slowest = max(s.Slowest, took) })

	if err == nil {
		err = json.Unmarshal(body, &reply)
	}

	if err != nil {
		return reply, fmt.Errorf("%s to campaign %s: %w", r.message, r.key, err)
	}

	return reply, nil
}

// send tries one gateway after the other, beginning with a random one.
func (w *Workload) send(ctx context.Context, r request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, w.cfg.Timeout)
	defer cancel()

	backoff := minBackoff

	for turn := int(rand.Int32()); ; turn++ {
		body, err := w.attempt(ctx, r, turn)
		if err == nil {
			return body, nil
		}

		if Missing(err) || Rejected(err) || !w.cfg.Retry(err) || !clock.Pause(ctx, backoff) {
			return nil, err
		}

		backoff = min(2*backoff, maxBackoff)

		w.count(func(s *Stats) { s.Retries++ })
	}
}

func (w *Workload) attempt(ctx context.Context, r request, turn int) ([]byte, *CallError) {
	gateways := w.cfg.Gateways()
	if len(gateways) == 0 {
		return nil, &CallError{Err: errors.New("no gateway is ready")}
	}

	headers := []string{"Content-Type", "application/json", "Segue-Request-Id", r.id}
	if w.cfg.ServerTimeout > 0 {
		headers = append(headers, "Segue-Timeout", w.cfg.ServerTimeout.String())
	}

	if w.cfg.Token != "" {
		headers = append(headers, "Authorization", "Bearer "+w.cfg.Token)
	}

	gateway := gateways[turn%len(gateways)]

	resp, err := fleet.Post(ctx, w.http, "http://"+gateway+"/v1/call/campaign/"+r.key+"/"+r.message, r.body, headers...)
	if err == nil {
		return resp.Body, nil
	}

	var problem struct {
		Code segue.Code `json:"code"`
	}

	_ = json.Unmarshal(resp.Body, &problem) // any other body has no code

	return nil, &CallError{Gateway: gateway, Status: resp.Status, Code: problem.Code, Err: err}
}
