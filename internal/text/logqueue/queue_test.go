package logqueue_test

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/text/logqueue"
)

// A destination runs its injected fault and then collects the line.
type destination struct {
	mu    sync.Mutex
	fault func() error
	lines []string
}

func (d *destination) Write(b []byte) (int, error) {
	d.mu.Lock()
	fault := d.fault
	d.mu.Unlock()

	if fault != nil {
		if err := fault(); err != nil {
			return 0, err
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	d.lines = append(d.lines, strings.TrimSpace(string(b)))

	return len(b), nil
}

func (d *destination) set(fault func() error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.fault = fault
}

func (d *destination) stall() (resume func()) {
	resumed := make(chan struct{})

	d.set(func() error { <-resumed; return nil })

	return func() { close(resumed) }
}

func (d *destination) written() []string {
	d.mu.Lock()
	defer d.mu.Unlock()

	return d.lines
}

func format(w io.Writer) slog.Handler {
	return slog.NewTextHandler(w, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
			return slog.Attr{}
		}

		return a
	}})
}

// both runs a test in simulated time for each of the two ways to use a queue.
func both(t *testing.T, test func(*testing.T, *slog.Logger, *logqueue.Queue, *destination)) {
	t.Helper()

	t.Run("writer", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			d := new(destination)
			w, q := logqueue.NewWriter(d, format)
			test(t, slog.New(format(w)), q, d)
		})
	})
	t.Run("handler", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			d := new(destination)
			h, q := logqueue.NewHandler(format(d))
			test(t, slog.New(h), q, d)
		})
	})
}

func report(lines uint64) string {
	return fmt.Sprintf(`msg="log lines were dropped because the log destination was stalled or failing" lines=%d`, lines)
}

// No crash can lose a line, and a burst is not cut short.
func TestLineIsWrittenBeforeTheCallReturns(t *testing.T) {
	both(t, func(t *testing.T, log *slog.Logger, _ *logqueue.Queue, d *destination) {
		t.Helper()
		d.set(func() error { time.Sleep(500 * time.Microsecond); return nil }) // simulated time

		for i := range 2000 {
			log.With("a", 1).WithGroup("g").Info("m", "i", []int{i})

			if got := d.written(); len(got) != i+1 || got[i] != fmt.Sprintf("msg=m a=1 g.i=[%d]", i) {
				t.Fatalf("after call %d, %d lines are written", i, len(got))
			}
		}
	})
}

func TestStalledDestinationCostsOneWaitAndTheOldestLines(t *testing.T) {
	both(t, func(t *testing.T, log *slog.Logger, q *logqueue.Queue, d *destination) {
		t.Helper()

		const lines = 100

		resume, began := d.stall(), time.Now()

		for i := range lines {
			log.Info("m", "i", i, "text", strings.Repeat("x", logqueue.MaxBytes/50))
			time.Sleep(time.Second) // simulated time
		}

		if waited := time.Since(began) - lines*time.Second; waited != logqueue.MaxWait {
			t.Errorf("callers waited for %v, want %v", waited, logqueue.MaxWait)
		}

		resume()
		logqueue.Flush(q)

		got := d.written()
		if q.Dropped() != 50 || len(got) != 51 || got[1] != report(50) || !strings.HasPrefix(got[50], "msg=m i=99 ") {
			t.Fatalf("%d lines were dropped, and these written: %.20q", q.Dropped(), got)
		}

		time.Sleep(time.Second) // simulated time
		log.Info("again")

		if got := d.written(); got[len(got)-1] != "msg=again" {
			t.Error("callers do not wait for their lines after the stall")
		}
	})
}

func TestEveryKindOfValueCountsAgainstTheLimit(t *testing.T) {
	text := strings.Repeat("x", logqueue.MaxBytes/10)

	for name, attr := range map[string]slog.Attr{
		"group":   slog.Group("request", "body", text),
		"bytes":   slog.Any("body", []byte(text)),
		"strings": slog.Any("body", []string{text}),
		"error":   slog.Any("error", errors.New(text)),
		"struct":  slog.Any("request", struct{ Body string }{text}),
	} {
		t.Run(name, func(t *testing.T) {
			both(t, func(t *testing.T, log *slog.Logger, q *logqueue.Queue, d *destination) {
				t.Helper()

				resume := d.stall()

				for range 20 {
					log.LogAttrs(t.Context(), slog.LevelInfo, "m", attr)
				}

				if q.Dropped() < 10 {
					t.Errorf("%d lines were dropped, want at least 10", q.Dropped())
				}

				resume()
				logqueue.Flush(q)
			})
		})
	}
}

func TestSlowDestinationCostsABoundedShareOfTime(t *testing.T) {
	both(t, func(t *testing.T, log *slog.Logger, q *logqueue.Queue, d *destination) {
		t.Helper()
		d.set(func() error { time.Sleep(logqueue.MaxWait / 5); return nil }) // simulated time

		began := time.Now()

		for range 40 {
			log.Info("m")
		}

		if waited := time.Since(began); waited > 2*logqueue.MaxWait {
			t.Errorf("callers waited for %v", waited)
		}

		logqueue.Flush(q)

		if len(d.written()) != 40 || q.Dropped() != 0 {
			t.Errorf("%d lines were written and %d dropped, want all written", len(d.written()), q.Dropped())
		}
	})
}

func TestFailedWritesAreCountedAndReported(t *testing.T) {
	both(t, func(t *testing.T, log *slog.Logger, q *logqueue.Queue, d *destination) {
		t.Helper()

		for _, fault := range []func() error{func() error { return syscall.EPIPE }, func() error { panic("closed") }, nil, nil} {
			d.set(fault)
			log.Info("m")
		}

		if got, want := fmt.Sprint(d.written()), fmt.Sprint([]string{"msg=m", report(2), "msg=m"}); got != want || q.Dropped() != 2 {
			t.Errorf("%d lines were dropped; written: %s, want %s", q.Dropped(), got, want)
		}
	})
}

func TestFlushIsBounded(t *testing.T) {
	both(t, func(t *testing.T, log *slog.Logger, q *logqueue.Queue, d *destination) {
		t.Helper()

		defer d.stall()()

		log.Info("m")

		began := time.Now()

		logqueue.Flush(q, q)

		if took := time.Since(began); took != logqueue.FlushTimeout {
			t.Errorf("Flush took %v, want %v", took, logqueue.FlushTimeout)
		}
	})
}

// A handler that read a map while its owner writes it would crash the program.
func TestLateRecordsKeepTheValuesOfTheirTime(t *testing.T) {
	options := &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}

		return a
	}}

	for name, handler := range map[string]func(io.Writer) slog.Handler{
		"text": func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, options) },
		"json": func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, options) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				direct, queued := new(destination), new(destination)
				h, q := logqueue.NewHandler(handler(queued))
				resume := queued.stall()
				state, list := map[string]int{"<n>": 1}, []string{"a", "b"}

				for _, log := range []*slog.Logger{slog.New(handler(direct)), slog.New(h)} {
					log.Info("first", "state", state)
					log.Info("late", "state", state, "list", list, "id", [2]byte{1, 2}, "err", errors.New("e"), "none", nil,
						"addr", netip.IPv6Loopback(), slog.Group("g", "n", 1, "nested", struct{ M map[string]int }{state}))
				}

				state["<n>"], list[0] = 2, "changed"

				resume()
				logqueue.Flush(q)

				if got, want := queued.written(), direct.written(); len(want) != 2 || fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("written: %q, want %q", got, want)
				}
			})
		})
	}
}
