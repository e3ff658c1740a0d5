package gossip

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"
)

// logQueue is the number of memberlist's log lines that wait to be
// written; more are dropped and counted. The queue is there because memberlist
// writes some lines while it holds its lock, and a log may block.
const logQueue = 256

// A topic classifies memberlist's log lines by their meaning to an operator.
type topic uint8

const (
	topicOther   topic = iota
	topicCookie        // a peer has another key
	topicLabel         // a peer has another cluster name
	topicPlain         // a peer does not encrypt
	topicIgnored       // an update about a node was rejected
	topicGarbage       // a packet or stream was malformed
	topicSuspect       // a probe failed
	topicUDP           // a member answers TCP but not UDP
	topics             // the number of topics
)

// counters are the counts behind [Stats].
type counters struct {
	cookie, label, plain, ignored, garbage atomic.Uint64
	streamsRefused, linesDropped           atomic.Uint64
}

// A line is one line of memberlist's log.
type line struct {
	topic  topic
	level  slog.Level
	text   string // without prefix and address
	remote string // the address of the peer, if the line names one
}

// parseLine classifies one log line of memberlist v0.7.0. The texts are not part of its API, so tests provoke each
// of them to detect changes in an upgrade.
func parseLine(s string) line {
	l := line{level: slog.LevelDebug}

	prefix, text, found := strings.Cut(s, "] ")
	if found {
		s = text
	}

	if prefix == "[ERR" || prefix == "[ERROR" || prefix == "[WARN" {
		l.level = slog.LevelWarn
	}

	l.text, l.remote, _ = strings.Cut(strings.TrimPrefix(strings.TrimSpace(s), "memberlist: "), " from=")

	for _, k := range [...]struct {
		text  string
		topic topic
		level slog.Level
	}{
		{"no installed keys could decrypt", topicCookie, slog.LevelWarn},
		{`unacceptable label ""`, topicPlain, slog.LevelWarn}, // every Segue node sends a label, so the peer is not one
		{"unacceptable label", topicLabel, slog.LevelWarn},
		{"remote state is not encrypted", topicPlain, slog.LevelWarn},
		{"ignoring alive message", topicIgnored, slog.LevelWarn},
		{"over TCP but UDP probes failed", topicUDP, slog.LevelWarn},
		{"has failed, no acks received", topicSuspect, slog.LevelDebug},
		{"Decrypt packet failed", topicGarbage, slog.LevelDebug},
		{"failed to receive", topicGarbage, slog.LevelDebug},
		{"cannot decode label", topicGarbage, slog.LevelDebug},
		{"label header cannot be empty", topicGarbage, slog.LevelDebug},
		{"invalid checksum", topicGarbage, slog.LevelDebug},
		{"Failed to decode", topicGarbage, slog.LevelDebug},
		{"invalid msgType", topicGarbage, slog.LevelDebug},
		{"not supported", topicGarbage, slog.LevelDebug},
	} {
		if strings.Contains(l.text, k.text) {
			l.topic, l.level = k.topic, k.level

			break
		}
	}

	return l
}

// suspectOf returns the gossip name in "Suspect X has failed, no acks received".
func (l line) suspectOf() string {
	name, _, _ := strings.Cut(strings.TrimPrefix(l.text, "Suspect "), " has failed")

	return name
}

// count increments the counter of a topic.
func (c *counters) count(t topic) {
	switch t {
	case topicCookie:
		c.cookie.Add(1)
	case topicLabel:
		c.label.Add(1)
	case topicPlain:
		c.plain.Add(1)
	case topicIgnored:
		c.ignored.Add(1)
	case topicGarbage:
		c.garbage.Add(1)
	case topicOther, topicSuspect, topicUDP, topics:
	}
}

// A logAdapter is the [slog.Handler] behind memberlist's logger. Handle never blocks.
type logAdapter struct {
	log    *slog.Logger
	table  *table
	counts *counters
	lines  chan line
}

var _ slog.Handler = (*logAdapter)(nil)

// Enabled lets every line through to Handle.
func (c *logAdapter) Enabled(context.Context, slog.Level) bool { return true }

// WithAttrs and WithGroup are never called: memberlist has no attributes.
func (c *logAdapter) WithAttrs([]slog.Attr) slog.Handler { return c }

// WithGroup returns c.
func (c *logAdapter) WithGroup(string) slog.Handler { return c }

// Handle takes one line of memberlist's log.
func (c *logAdapter) Handle(ctx context.Context, r slog.Record) error {
	l := parseLine(r.Message)
	c.counts.count(l.topic)

	if l.topic == topicSuspect {
		c.table.suspected(l.suspectOf(), time.Now())
	}

	if c.log.Enabled(ctx, l.level) {
		c.queue(l)
	}

	return nil
}

// queue hands l to the goroutine that writes the log, if there is room.
func (c *logAdapter) queue(l line) {
	select {
	case c.lines <- l:
	default:
		c.counts.linesDropped.Add(1)
	}
}

// throttleFor is how long a topic is suppressed after one of its lines was logged.
const throttleFor = 10 * time.Second

// A logThrottle passes one line of each topic per [throttleFor], and all lines below Warn.
type logThrottle struct {
	until      [topics]time.Time
	suppressed [topics]int
}

// pass reports whether to log l, and how many lines of its topic were suppressed before it.
func (q *logThrottle) pass(l line, now time.Time) (suppressed int, ok bool) {
	if l.level < slog.LevelWarn {
		return 0, true
	}

	if now.Before(q.until[l.topic]) {
		q.suppressed[l.topic]++

		return 0, false
	}

	suppressed = q.suppressed[l.topic]
	q.until[l.topic], q.suppressed[l.topic] = now.Add(throttleFor), 0

	return suppressed, true
}

// write logs l with a message for operators. The keyID identifies this node's key.
func (l line) write(ctx context.Context, log *slog.Logger, suppressed int, keyID string) {
	attrs := []slog.Attr{slog.String("detail", l.text)}
	if l.remote != "" {
		attrs = append(attrs, slog.String("remote", l.remote))
	}

	if suppressed > 0 {
		attrs = append(attrs, slog.Int("suppressed", suppressed))
	}

	if keyID != "" && l.topic == topicCookie {
		attrs = append(attrs, slog.String("own_key", keyID))
	}

	message := "memberlist"

	switch l.topic {
	case topicCookie:
		message = "cookie mismatch: a peer connected with a different cookie"
	case topicLabel:
		message = "rejected gossip from a node with a different cluster name"
	case topicPlain:
		message = "rejected unencrypted traffic on the gossip port"
	case topicIgnored:
		message = "ignoring a gossip update about a node"
	case topicUDP:
		message = "a member responds over TCP but not over UDP: open the gossip port for UDP"
	case topicOther, topicGarbage, topicSuspect, topics:
	}

	log.LogAttrs(ctx, l.level, message, attrs...) //nolint:sloglint // message is always one of the string literals above
}
