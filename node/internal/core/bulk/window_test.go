package bulk_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
)

const far = 60 * time.Millisecond

// A line carries requests in order, and records the greatest delay and load.
type line struct {
	roundTrip, perByte time.Duration
	inFlight           atomic.Int64

	mu    sync.Mutex
	free  time.Time
	delay time.Duration
	peak  int64
}

func (l *line) carry(size int) {
	l.mu.Lock()
	queue := max(time.Until(l.free), 0) + time.Duration(size)*l.perByte
	l.free = time.Now().Add(queue)
	l.delay, l.peak = max(l.delay, queue), max(l.peak, l.inFlight.Load())
	l.mu.Unlock()

	time.Sleep(queue + l.roundTrip)
}

func (l *line) window(t *testing.T, width int) *bulk.Window {
	t.Helper()

	w := bulk.NewWindow(t.Context(), bulk.Link{InFlight: &l.inFlight, Ping: func(context.Context) error {
		l.carry(0)

		return nil
	}}, width)
	t.Cleanup(w.Stop)

	return w
}

func TestWindowFollowsItsLink(t *testing.T) {
	const operations, small = 2000, 16 << 10

	for name, tt := range map[string]struct {
		roundTrip, perByte, work time.Duration
		windows, width, size     int

		// Upper bounds.
		peak        int64
		took, delay time.Duration
	}{
		"neighbor":    {roundTrip: time.Millisecond / 2, windows: 1, width: 2, size: small, peak: 2 * small, took: time.Second / 2},
		"distant":     {roundTrip: far, windows: 1, width: 1, size: small, peak: bulk.MaxInFlight, took: 15 * far},
		"shared":      {roundTrip: far, windows: 4, width: 1, size: small, peak: bulk.MaxInFlight + 8*small, took: 30 * far},
		"huge":        {roundTrip: far, windows: 1, width: 32, size: 9 << 20, peak: 9 << 20, took: operations * far},
		"slow target": {roundTrip: far, work: time.Second, windows: 1, width: 1, size: small, peak: 8 * small, took: time.Hour},
		"80 Mbit/s":   {roundTrip: far, perByte: 100, windows: 1, width: 1, size: small, peak: 2 << 20, took: 5 * time.Second, delay: 3 * far},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var users sync.WaitGroup

				l, began := &line{roundTrip: tt.roundTrip, perByte: tt.perByte}, time.Now()

				for range tt.windows {
					w := l.window(t, tt.width)

					users.Go(func() {
						for range operations {
							_ = w.Go(tt.size, func(context.Context) error {
								l.carry(tt.size)
								time.Sleep(tt.work)

								return nil
							})
						}

						if err := w.Wait(); err != nil {
							t.Error(err)
						}

						w.Stop()
					})
				}

				users.Wait()

				if took := time.Since(began); took > tt.took+tt.roundTrip || l.peak > tt.peak || l.delay > tt.delay {
					t.Errorf("took %v with %d bytes in flight and a delay of %v, want at most %v, %d and %v",
						took, l.peak, l.delay, tt.took, tt.peak, tt.delay)
				}
			})
		})
	}
}

func TestFirstErrorEndsAWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := new(line).window(t, 2)
		hang := func(ctx context.Context) error {
			<-ctx.Done()

			return ctx.Err()
		}

		_ = w.Go(0, hang)
		_ = w.Go(0, func(context.Context) error { return io.EOF })

		if next, all := w.Go(0, hang), w.Wait(); !errors.Is(next, io.EOF) || !errors.Is(all, io.EOF) {
			t.Errorf("Go = %v and Wait = %v, want the first error", next, all)
		}
	})
}

func TestChunksOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var offers bulk.Offers

		l, began := &line{roundTrip: far}, time.Now()
		value := bytes.Repeat([]byte("1234567"), 4*bulk.ChunkSize)

		got, err := bulk.Fetch(l.window(t, 1), offers.Add(segue.NodeID{1}, value), func(_ context.Context, r *bulk.Request) (*bulk.Chunk, error) {
			l.carry(0)

			return offers.Serve(r)
		})
		if took := time.Since(began); err != nil || !bytes.Equal(got, value) || took > 10*far {
			t.Errorf("Fetch = %d bytes, %v after %v, want 28 chunks in 10 round trips", len(got), err, took)
		}

		time.Sleep(bulk.Idle)
	})
}

func TestAheadKeepsOrderAndDepth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const depth = 4

		var started atomic.Int64

		began, want := time.Now(), 0

		for got, err := range bulk.Ahead(t.Context(), 100, depth, func(_ context.Context, i int) (int, error) {
			started.Add(1)
			time.Sleep(far - time.Duration(i))

			return i, nil
		}) {
			if got != want || err != nil || int(started.Load()) > want+depth {
				t.Errorf("got %d, %v after %d reads have started, want %d", got, err, started.Load(), want)
			}

			want++
		}

		if took := time.Since(began); want != 100 || took > 100/depth*far {
			t.Errorf("%d reads took %v", want, took)
		}
	})
}
