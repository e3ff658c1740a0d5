package client

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/stream"
)

// missedBeats is the number of heartbeat intervals after which a silent stream is closed.
const missedBeats = 2

var errSilent = fmt.Errorf("the gateway does not respond: %w", segue.ErrDeadline)

// Watch yields the answer of a query, and yields it again whenever it changes. It reconnects and
// fails over between gateways until ctx is done. Answers that change quickly may be skipped.
//
// Errors are yielded too, and the loop can continue after them. [segue.ErrNotFound] means that the
// process does not exist. After [segue.ErrDeadline] the last answer may be stale; the current one
// follows as soon as a gateway has it. The sequence ends after a permanent error, such as a wrong
// token or a message that is not a query.
func (m Method[M, R]) Watch(ctx context.Context, c *Client, key string, message M) iter.Seq2[R, error] {
	to := segue.Address{Kind: m.Kind, Key: key}

	body, invalid := json.Marshal(&message)
	invalid = errors.Join(invalid, to.Validate())

	path := "/v1/call/" + apiwire.ProcessPath(to) + "/" + url.PathEscape(m.Name) + "?" + m.watchParams(body).Encode()

	return func(yield func(R, error) bool) {
		emit := func(body []byte, err error) bool {
			var reply R
			if err == nil {
				reply, err = decodeReply[R](body)
			}

			if err != nil {
				return yield(*new(R), fmt.Errorf("watch %s on %q: %w", m.Name, to, c.cfg.Errors.Resolve(err)))
			}

			return yield(reply, nil)
		}

		if invalid != nil {
			emit(nil, fmt.Errorf("%w: %w", segue.ErrBadRequest, invalid))

			return
		}

		(&watcher{client: c, path: path, emit: emit}).run(ctx)
	}
}

func (m Method[M, R]) watchParams(message []byte) url.Values {
	return url.Values{
		"message":         {string(message)},
		"message_version": {formatVersion(m.MessageVersion)},
		"reply_version":   {formatVersion(m.ReplyVersion)},
	}
}

func formatVersion(v uint32) string { return strconv.FormatUint(uint64(cmp.Or(v, 1)), 10) }

// A watcher follows one query or event stream across connections.
type watcher struct {
	client *Client
	path   string
	emit   func(body []byte, err error) bool

	// For an event stream, receive gets all frames except errors, and emit gets only errors.
	receive    func(apiwire.Frame) error
	cursor     stream.Cursor
	onlyEvents bool // follows events without a query, so a connection that delivers nothing may be healthy

	last  string    // identifies the latest result, so that it is not emitted again after a reconnect
	heard time.Time // when the latest result was last known to be current
	done  bool
}

// staleResult is the value of [watcher.last] while the answer is unknown.
const staleResult = "stale"

func (w *watcher) report(result string, body []byte, err error) {
	if result != w.last && !w.done {
		w.last, w.done = result, !w.emit(body, err)
	}
}

// run tries the gateways in turn, and backs off after each round.
func (w *watcher) run(ctx context.Context) {
	c, gateways := w.client, int64(len(w.client.cfg.Gateways))
	r := retries{backoff: clock.Backoff{Min: minBackoff, Max: maxBackoff}, interruptionsLeft: maxInterruptions}
	w.heard = time.Now()

	for i, failures := c.preferred.Load(), int64(0); ctx.Err() == nil; i = (i + 1) % gateways {
		answered, f := w.follow(ctx, c.cfg.Gateways[i])
		if w.done || ctx.Err() != nil {
			return
		}

		failures++
		if answered {
			failures, r.interruptionsLeft = 0, maxInterruptions
			r.backoff.Reset()
		} else if f.class == interrupted {
			r.interruptionsLeft--
		}

		switch {
		case f.class == final, r.interruptionsLeft == 0:
			w.emit(nil, f.err)

			return
		case failures >= gateways, time.Since(w.heard) >= apiwire.WatchBeat:
			w.report(staleResult, nil, fmt.Errorf("the last answer may be stale: %w: %w", segue.ErrDeadline, f.err))
		}

		if w.done {
			return
		}

		r.last = f
		if failures%gateways == 0 {
			r.pause(ctx)
		}
	}
}

// follow connects to a gateway and reads the response until it ends. It reports whether the connection worked: it
// delivered an answer, an event or an error about the process, or, with onlyEvents, it was at least accepted.
func (w *watcher) follow(ctx context.Context, gateway string) (answered bool, f *failure) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	silence := time.AfterFunc(min(w.client.cfg.AttemptTimeout, apiwire.WatchBeat), func() { cancel(errSilent) })
	defer silence.Stop()

	resp, f := w.open(ctx, gateway)
	if f != nil {
		return false, f
	}
	defer resp.Body.Close()

	beat, err := time.ParseDuration(resp.Header.Get(apiwire.HeaderHeartbeat))
	if err != nil || beat <= 0 {
		beat = apiwire.WatchBeat
	}

	silence.Reset(missedBeats * beat)

	for frame, err := range apiwire.ReadFrames(resp.Body, maxReply) {
		if err != nil {
			return answered || w.onlyEvents, streamFailure(ctx, gateway, err)
		}

		silence.Stop() // time spent in the caller's loop body is not silence

		if frame.Data != nil || frame.ID != "" {
			f = w.event(frame)
			if f != nil || w.done {
				return answered, f
			}

			answered = true
		}

		if answered || w.onlyEvents {
			w.heard = time.Now()
		}

		silence.Reset(missedBeats * beat)
	}

	return answered || w.onlyEvents, streamFailure(ctx, gateway, nil)
}

// streamFailure classifies the end of a stream. A read error counts as interrupted, which limits the retries,
// because the query may have crashed the gateway.
func streamFailure(ctx context.Context, gateway string, err error) *failure {
	switch {
	case ctx.Err() != nil:
		return &failure{err: fmt.Errorf("%s: %w", gateway, context.Cause(ctx)), class: transient}
	case errors.Is(err, bufio.ErrTooLong):
		return &failure{err: fmt.Errorf("the answer exceeds %d bytes: %w", maxReply, segue.ErrTooLarge)}
	case err != nil:
		return &failure{err: fmt.Errorf("read the stream from %s: %w", gateway, err), class: interrupted}
	}

	return &failure{err: fmt.Errorf("%s closed the stream", gateway), class: transient}
}

// open returns a response with an event stream.
func (w *watcher) open(ctx context.Context, gateway string) (*http.Response, *failure) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, gateway+w.path, http.NoBody)
	if err != nil {
		return nil, &failure{err: err}
	}

	r.Header.Set("Accept", apiwire.TypeSSE)

	if w.cursor != stream.Oldest {
		r.Header.Set(apiwire.HeaderLastEventID, string(w.cursor))
	}

	if token := w.client.cfg.Token; token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}

	resp, err := w.client.http.Do(r)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err // omit the URL, which contains the message
		}

		return nil, &failure{err: fmt.Errorf("%s: %w", gateway, err), class: transient}
	}

	if resp.StatusCode == http.StatusOK && strings.HasPrefix(resp.Header.Get("Content-Type"), apiwire.TypeSSE) {
		return resp, nil
	}

	defer resp.Body.Close()

	var p admin.Problem

	f := proxyFailure(gateway, resp.StatusCode)
	if json.NewDecoder(io.LimitReader(resp.Body, maxReply)).Decode(&p) == nil && strings.HasPrefix(p.Type, "urn:segue:") {
		f = problemFailure(&p)
	}

	// The gateway runs the query only after the response has begun. The query therefore cannot have caused
	// this failure, and retries need no limit.
	if f.class == interrupted {
		f.class = transient
	}

	return nil, f
}

// event passes one server-sent event to the caller. It returns a failure if the stream is of no further use.
func (w *watcher) event(frame apiwire.Frame) *failure {
	switch {
	case frame.Event == apiwire.EventProblem:
		return w.problem(frame.Data)
	case w.receive == nil:
		w.report("answer "+string(frame.Data), frame.Data, nil)

		return nil
	}

	w.cursor, w.last = cmp.Or(stream.Cursor(frame.ID), w.cursor), ""

	err := w.receive(frame)
	if err != nil {
		return &failure{err: err}
	}

	return nil
}

func (w *watcher) problem(data []byte) *failure {
	var p admin.Problem
	if err := json.Unmarshal(data, &p); err != nil {
		return &failure{err: fmt.Errorf("decode a problem event: %w", err)}
	}

	switch err := (&admin.ProblemError{Problem: p}); {
	case errors.Is(err, segue.ErrOutcomeUnknown) && wiretext.IsPoisonRequest(p.Detail):
		return &failure{err: err}
	case errors.Is(err, segue.ErrDeadline):
		w.report(staleResult, nil, err)

		return &failure{err: err, class: transient}
	case errors.Is(err, segue.ErrStopping), w.receive != nil && errors.Is(err, segue.ErrNotYetServed):
		return &failure{err: err, class: transient}
	default:
		w.report(fmt.Sprint("problem ", p.Code, " ", p.Detail), nil, err)

		return nil
	}
}
