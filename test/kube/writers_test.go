//go:build container

package kube_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/internal/fleet"
)

const (
	counters    = 300
	writePeriod = 1500 * time.Millisecond // of each counter
)

// writers increment counters through the client Service. Each counter has one writer, so
// every reply shows whether all acknowledged writes, and no others, were applied once.
type writers struct {
	d       *deployment
	http    *http.Client
	running sync.WaitGroup
	stop    context.CancelFunc

	acknowledged, rejected, retried atomic.Int64
}

// startWriters returns when every counter exists.
func startWriters(d *deployment) *writers {
	ctx, stop := context.WithCancel(d.t.Context())
	w := &writers{d: d, stop: stop, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}, Timeout: 30 * time.Second}}

	d.t.Cleanup(w.running.Wait)

	for key := range counters {
		w.running.Go(func() {
			clock.Pause(ctx, writePeriod*time.Duration(key)/counters)
			w.write(ctx, key)
		})
	}

	eventually(d.t, "the counters exist", func() error {
		if n := w.acknowledged.Load(); n < 2*counters {
			return fmt.Errorf("%d writes are acknowledged", n)
		}

		return nil
	})

	return w
}

// finish makes one more write to every counter.
func (w *writers) finish() {
	w.stop()
	w.running.Wait()
	w.d.t.Logf("%d writes acknowledged, %d rejected by a handler, %d retries", w.acknowledged.Load(), w.rejected.Load(), w.retried.Load())
}

func (w *writers) write(ctx context.Context, key int) {
	t := w.d.t

	for want, last := int64(1), false; !last; clock.Pause(ctx, writePeriod) {
		last = ctx.Err() != nil

		switch got, err := w.add(t.Context(), key); {
		case t.Context().Err() != nil:
			return
		case errors.Is(err, segue.ErrHandler) && !last:
			w.rejected.Add(1)
		case err != nil || got != want:
			t.Errorf("counter %d is %d (%v), want %d", key, got, err, want)

			return
		default:
			want++

			w.acknowledged.Add(1)
		}
	}
}

// add repeats one request until its outcome is known.
func (w *writers) add(ctx context.Context, key int) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for id := rand.Text(); ; w.retried.Add(1) {
		n, err := w.send(ctx, key, id)
		if err == nil || errors.Is(err, segue.ErrHandler) || errors.Is(err, segue.ErrProcessLost) || !clock.Pause(ctx, 200*time.Millisecond) {
			return n, err
		}
	}
}

func (w *writers) send(ctx context.Context, key int, id string) (int64, error) {
	ip, port, err := w.d.endpoint()
	if err != nil {
		return 0, err
	}

	url := fmt.Sprintf("http://%s/v1/call/counter/%d/add", net.JoinHostPort(ip, port), key)

	r, err := fleet.Post(ctx, w.http, url, "{}", "Segue-Request-Id", id)
	if r.Status == 0 {
		return 0, err
	}

	var reply struct {
		N      int64      `json:"n"`
		Code   segue.Code `json:"code"`
		Detail string     `json:"detail"`
	}
	if err := json.Unmarshal(r.Body, &reply); err != nil {
		return 0, err
	}

	if r.Status != http.StatusOK {
		return 0, segue.FromCode(reply.Code, reply.Detail)
	}

	return reply.N, nil
}
