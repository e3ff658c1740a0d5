package node

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/segue-cluster/segue/internal/devmode"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
	"github.com/segue-cluster/segue/internal/text/devlog"
	"github.com/segue-cluster/segue/internal/text/logqueue"
)

func parseLogLevel(text string) (*slog.LevelVar, error) {
	name := strings.ToLower(text)

	switch name {
	case "warning":
		name = "warn"
	case "err":
		name = "error"
	}

	level := new(slog.LevelVar)
	if level.UnmarshalText([]byte(name)) != nil {
		return level, fmt.Errorf("log-level %q must be debug, info, warn or error", text)
	}

	return level, nil
}

// newLogger returns a logger that writes to output through a queue, and that queue.
func newLogger(output io.Writer, level slog.Leveler, format string) (*slog.Logger, *logqueue.Queue, error) {
	options := &slog.HandlerOptions{Level: level}

	name := strings.ToLower(format)
	if name == "auto" {
		name = "json"
		if f, ok := output.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
			name = "text"
		}
	}

	var handler func(io.Writer) slog.Handler

	switch name {
	case "text", "logfmt":
		handler = func(w io.Writer) slog.Handler {
			if devmode.Current() != nil {
				w = devlog.UnfoldStacks(w)
			}

			return slog.NewTextHandler(w, options)
		}
	case "json":
		handler = func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, options) }
	default:
		return nil, nil, fmt.Errorf("log-format %q must be auto, text or json", format)
	}

	queued, queue := logqueue.NewWriter(output, handler)

	return slog.New(handler(queued)), queue, nil
}

// A loadedLog is the logger that [LoadConfig] made, with its queue.
type loadedLog struct {
	logger *slog.Logger
	queue  *logqueue.Queue
}

// queueLog makes a logger that the program has set write through a queue, so that it cannot block the node. It
// returns the queues that a line may pass through, in order. There can be two, because the program's logger may
// wrap the logger from [LoadConfig], which has its own queue.
func queueLog(c *Config) (queues []*logqueue.Queue) {
	_, isBreakpoint := c.Logger.Handler().(sabotage.Breakpoint)
	if c.Logger != c.loadedLog.logger && !isBreakpoint {
		handler, queue := logqueue.NewHandler(c.Logger.Handler())
		c.Logger, queues = slog.New(handler), append(queues, queue)
	}

	if c.loadedLog.queue != nil {
		queues = append(queues, c.loadedLog.queue)
	}

	return queues
}

func (n *Node) droppedLogLines() (lines uint64) {
	for _, q := range n.logQueues {
		lines += q.Dropped()
	}

	return lines
}
