//go:build peers

package fanout_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	dialers  = 32
	patience = 2 * time.Minute // without any progress
)

// An audience is the followers of one system.
type audience struct {
	batch      int
	reports    chan time.Duration // one when a follower has connected, for its first event, and after each batch
	dials      chan struct{}
	reconnects atomic.Int64
}

// follow connects followers to each stream, and warms them up with one event. It returns a function
// that publishes a batch, waits for all deliveries, and returns the delay of the last one.
func (s system) follow(t *testing.T, streams, each, batch int) (run func() time.Duration) {
	t.Helper()

	a := &audience{batch: batch, reports: make(chan time.Duration, streams*each), dials: make(chan struct{}, dialers)}
	ctx, fail := context.WithCancelCause(t.Context())

	t.Cleanup(func() {
		fail(nil)

		if n := a.reconnects.Load(); n > 0 {
			t.Logf("followers reconnected %d times; the machine is too busy for valid figures", n)
		}
	})

	for i := range streams * each {
		f := &follower{audience: a, url: s.url(i % streams)}
		if s.sockets {
			go func() { fail(f.runSocket(ctx, s, i%streams)) }()
		} else {
			go func() { fail(f.run(ctx)) }()
		}
	}

	await := func(what string) (last time.Duration) {
		for i := range streams * each {
			select {
			case last = <-a.reports:
			case <-ctx.Done():
				t.Fatal(context.Cause(ctx))
			case <-time.After(patience):
				t.Fatalf("only %d of %d followers have %s", i, streams*each, what)
			}
		}

		return last
	}
	deliver := func(events int) time.Duration {
		s.publish(t, load{streams, events})

		return await("all events")
	}

	await("connected")
	deliver(1)

	return func() time.Duration { return deliver(batch) }
}

// A follower resumes like an EventSource: a node that has lost its lease closes its streams.
type follower struct {
	*audience

	url       string
	cursor    []byte
	events    int
	connected sync.Once
}

func (f *follower) run(ctx context.Context) error {
	for {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, f.url, http.NoBody)
		if err != nil {
			return err
		}

		r.Header.Set("Accept", "text/event-stream")

		if f.cursor != nil {
			r.Header.Set("Last-Event-ID", string(f.cursor))
		}

		f.dials <- struct{}{}
		resp, err := http.DefaultClient.Do(r)
		<-f.dials

		if err != nil {
			return err
		}

		f.receive(resp.Body)
		resp.Body.Close()

		if ctx.Err() != nil || resp.StatusCode != http.StatusOK || (f.events > 0 && f.cursor == nil) {
			return fmt.Errorf("%s: the stream ended after %d events, with status %d, and cannot resume", f.url, f.events, resp.StatusCode)
		}

		f.reconnects.Add(1)
		time.Sleep(time.Second)
	}
}

func (f *follower) receive(body io.Reader) {
	for lines := bufio.NewScanner(body); lines.Scan(); {
		if id, ok := bytes.CutPrefix(lines.Bytes(), []byte("id: ")); ok {
			f.cursor = append(f.cursor[:0], id...)
		}

		if bytes.HasPrefix(lines.Bytes(), []byte("data:")) {
			f.count(lines.Bytes())
		}
	}
}

func (f *follower) count(line []byte) {
	f.connected.Do(func() { f.reports <- 0 }) // the first line, "connected" or "not found", shows that the follower is connected

	_, rest, ok := bytes.Cut(line, []byte(`"sent":`))
	if !ok {
		return
	}

	if f.events%f.batch == 0 {
		digits, _, _ := bytes.Cut(rest, []byte(","))
		sent, _ := strconv.ParseInt(string(digits), 10, 64)

		f.reports <- time.Since(time.Unix(0, sent))
	}

	f.events++
}
