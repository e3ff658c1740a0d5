// Package logqueue keeps a slow, stalled or broken log destination from stopping a node.
//
// Lines are written in order by one goroutine. While the destination keeps up, a caller waits for its
// line, so the log is complete at a crash. Otherwise callers continue, and their lines are queued. When
// the queue is full, the oldest lines are dropped and counted.
package logqueue

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Limits of a queue.
const (
	// MaxWait is the longest that a caller waits for the destination to accept one line.
	MaxWait = 250 * time.Millisecond
	// MaxBytes bounds the queued lines.
	MaxBytes = 2 << 20
	// FlushTimeout bounds [Flush].
	FlushTimeout = 2 * time.Second
)

const (
	// The time that a write takes beyond fastWrite is added to Queue.debt, and callers wait only for MaxWait minus
	// that debt. The debt shrinks by the elapsed time divided by recovery, which bounds the share of their time
	// that callers lose to a slow destination.
	fastWrite = time.Millisecond
	recovery  = 10

	lineOverhead = 256         // bytes counted for each line besides its text
	reportEvery  = time.Second // minimum interval between reports of dropped lines during a backlog
)

var errPanicked = errors.New("the log destination panicked")

// A Queue buffers the lines for one destination. It runs a goroutine only while it has lines.
type Queue struct {
	direct  slog.Handler // writes to the destination without the queue
	dropped atomic.Uint64

	// Only the writing goroutine uses these.
	reported   uint64
	reportedAt time.Time

	mu      sync.Mutex // guards the fields below
	lines   []*line
	bytes   int
	drained chan struct{} // nil without a goroutine; closed when it ends
	began   time.Time     // start of the write in progress; zero if there is none
	debt    time.Duration // deducted from MaxWait
	debtAt  time.Time
}

type line struct {
	write func() error
	size  int
	done  chan struct{}
}

// Dropped returns the number of lines that did not fit in the queue or that the destination refused.
func (q *Queue) Dropped() uint64 { return q.dropped.Load() }

// Flush waits until each queue in turn is empty, for at most [FlushTimeout] in all.
func Flush(queues ...*Queue) {
	timeout := time.NewTimer(FlushTimeout)
	defer timeout.Stop()

	for _, q := range queues {
		q.mu.Lock()
		drained := q.drained
		q.mu.Unlock()

		if drained == nil {
			continue
		}

		select {
		case <-drained:
		case <-timeout.C:
			return
		}
	}
}

// submit queues a line and waits until it is written, for at most MaxWait minus the current debt.
func (q *Queue) submit(l *line) {
	l.done = make(chan struct{})
	l.size += lineOverhead

	limit := q.push(l)
	if limit <= 0 {
		return
	}

	timeout := time.NewTimer(limit)
	defer timeout.Stop()

	select {
	case <-l.done:
	case <-timeout.C:
	}
}

// push appends a line, and returns how long its caller may wait.
func (q *Queue) push(l *line) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()

	for len(q.lines) > 0 && q.bytes+l.size > MaxBytes {
		close(q.pop().done)
		q.dropped.Add(1)
	}

	q.lines = append(q.lines, l)
	q.bytes += l.size

	if q.drained == nil {
		q.drained = make(chan struct{})

		go q.drain()
	}

	return MaxWait - q.debtNow()
}

func (q *Queue) pop() *line {
	l := q.lines[0]
	q.lines[0] = nil
	q.lines = q.lines[1:]
	q.bytes -= l.size

	return l
}

// debtNow returns the current debt, including the write in progress.
func (q *Queue) debtNow() time.Duration {
	debt := max(0, q.debt-max(0, time.Since(q.debtAt))/recovery)
	if !q.began.IsZero() {
		debt += max(0, time.Since(q.began)-fastWrite)
	}

	return min(debt, MaxWait)
}

// drain writes lines until none is left.
func (q *Queue) drain() {
	for {
		l := q.next()
		if l == nil {
			return
		}

		if err := protect(l.write); err != nil {
			q.dropped.Add(1)
		} else {
			q.report()
		}

		q.mu.Lock()
		q.debt = q.debtNow()
		q.debtAt, q.began = time.Now(), time.Time{}
		q.mu.Unlock()

		close(l.done)
	}
}

// next begins the write of the oldest line. If there is none, it returns nil, and the goroutine must end.
func (q *Queue) next() *line {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.lines) == 0 {
		close(q.drained)
		q.drained, q.lines = nil, nil

		return nil
	}

	q.began = time.Now()

	return q.pop()
}

// report logs how many lines were dropped since the last report, whatever the log level.
func (q *Queue) report() {
	dropped := q.dropped.Load()
	if dropped == q.reported {
		return
	}

	q.mu.Lock()
	backlog := len(q.lines) > 0
	q.mu.Unlock()

	if backlog && time.Since(q.reportedAt) < reportEvery {
		return
	}

	log := slog.New(confirming{q.direct, func() { q.reported, q.reportedAt = dropped, time.Now() }})
	log.Warn("log lines were dropped because the log destination was stalled or failing", "lines", dropped-q.reported)
}

// A confirming handler takes every level, and calls written if the destination has accepted a record.
type confirming struct {
	slog.Handler

	written func()
}

// Enabled implements [slog.Handler].
func (confirming) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements [slog.Handler].
func (c confirming) Handle(ctx context.Context, r slog.Record) error {
	err := protect(func() error { return c.Handler.Handle(ctx, r) })
	if err == nil {
		c.written()
	}

	return err
}

// protect turns a panic of the destination into an error.
func protect(write func() error) (err error) {
	defer func() {
		if recover() != nil {
			err = errPanicked
		}
	}()

	return write()
}
