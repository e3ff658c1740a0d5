// Package workload writes to a cluster through its gateways and checks that every acknowledged
// write took effect exactly once.
//
// The service is the donation example, or any other with its messages open, donate, total and
// history. The donations to a [Campaign] are numbered from 1 and sent one at a time, so each reply
// shows whether the total is right. The campaign also records the numbers, so [Workload.Check]
// finds a lost and a duplicated write even if they cancel out in the total.
package workload

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// concurrency is the number of campaigns that are opened or checked at a time.
const concurrency = 8

// Config configures a [Workload]. Its functions are called concurrently.
type Config struct {
	// Gateways returns the addresses that currently receive traffic. Required.
	Gateways func() []string
	// Retry reports whether to repeat a failed attempt, with the same request ID at the next
	// gateway. A handler's error and a [Missing] process are never retried. Required.
	Retry func(*CallError) bool
	// Timeout bounds a call with all its attempts, and each wait of [Workload.Check]. Required.
	Timeout time.Duration
	// AttemptTimeout bounds the wait for one gateway. Default: Timeout.
	AttemptTimeout time.Duration
	// ServerTimeout is sent as the header Segue-Timeout. Default: the node's call timeout.
	ServerTimeout time.Duration
	// Token is the bearer token of the gateways. Optional.
	Token string
	// OnFailure is called as soon as the background traffic fails. Optional.
	OnFailure func(error)
}

// Stats counts the calls of a workload.
type Stats struct {
	Acknowledged int64         // donations that succeeded
	Rejected     int64         // donations that a handler failed
	Retries      int64         // repeated attempts
	Slowest      time.Duration // the longest call, with all its attempts
}

// String returns a summary for a test's log.
func (s Stats) String() string {
	return fmt.Sprintf("%d writes acknowledged, %d rejected by a handler, %d retries; the slowest call took %v",
		s.Acknowledged, s.Rejected, s.Retries, s.Slowest.Round(time.Millisecond))
}

// A Workload is a set of campaigns and the client that writes to them. It is safe for concurrent use.
type Workload struct {
	cfg  Config
	http *http.Client

	mu        sync.Mutex // guards the fields below
	campaigns []*Campaign
	stats     Stats
	failure   error // the first error of the background traffic
}

// New returns a workload without campaigns.
func New(cfg Config) *Workload {
	return &Workload{cfg: cfg, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}, Timeout: cfg.AttemptTimeout}}
}

// Close closes the idle connections.
func (w *Workload) Close() { w.http.CloseIdleConnections() }

// Stats returns the counts so far.
func (w *Workload) Stats() Stats {
	w.mu.Lock()
	defer w.mu.Unlock()

	return w.stats
}

func (w *Workload) count(update func(*Stats)) {
	w.mu.Lock()
	defer w.mu.Unlock()

	update(&w.stats)
}

// forEach calls f for the campaigns concurrently. After an error it starts no further calls.
func forEach(ctx context.Context, campaigns []*Campaign, f func(context.Context, *Campaign) error) error {
	var (
		running sync.WaitGroup
		failed  atomic.Bool
		errs    [concurrency]error
	)

	for worker := range concurrency {
		running.Go(func() {
			for i := worker; i < len(campaigns) && !failed.Load(); i += concurrency {
				if err := f(ctx, campaigns[i]); err != nil {
					errs[worker] = err

					failed.Store(true)
				}
			}
		})
	}

	running.Wait()

	return errors.Join(errs[:]...)
}
