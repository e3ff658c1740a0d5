//go:build scenarios

package features_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	// The module waits for a minute, which is a stage of the shipped settings.
	livePatience = stageTime / 2
	resendDelay  = 200 * time.Millisecond
)

// A frame is a request on a socket of package live.
type frame struct {
	Op             string          `json:"op"`
	ID             int             `json:"id"`
	Kind           string          `json:"kind"`
	Key            string          `json:"key"`
	Name           string          `json:"name,omitempty"`
	Stream         string          `json:"stream,omitempty"`
	Message        json.RawMessage `json:"message,omitempty"`
	MessageVersion uint32          `json:"messageVersion,omitempty"`
	ReplyVersion   uint32          `json:"replyVersion,omitempty"`
	EventVersion   uint32          `json:"eventVersion,omitempty"`
	RequestID      string          `json:"requestId,omitempty"`
}

// errResend marks a failure that the module hides from its page, by repeating the request on a new socket.
var errResend = errors.New("to be resent")

// errLost marks a request that was given up because the client's release had lost its feature. A rollback may follow at once.
var errLost = errors.New("given up")

func (c *client) frameOf(op string, page *program, u use) frame {
	f, b := frame{Op: op, ID: 1, Kind: u.target.kind, Key: c.key}, page.bindings[u.target]

	if u.way == byFollow {
		f.Stream, f.EventVersion = u.target.name, b.replyVersion
	} else {
		f.Name = page.handler(u.target).currentName()
		f.MessageVersion, f.ReplyVersion = b.messageVersion, b.replyVersion
	}

	return f
}

func (c *client) callLive(page *program, u use, message json.RawMessage) (reply []byte, err error) {
	f := c.frameOf("call", page, u)
	f.Message, f.RequestID = message, c.requestID()

	interrupted, err := c.exchange(page, u, f, func(data []byte) (bool, error) {
		reply = data

		return true, nil
	})
	if err != nil && interrupted { // the module reports outcome_unknown
		var fields map[shape]int64

		json.Unmarshal(message, &fields)

		d := c.debtOf(page.release, byLive, u.target, fields[page.handler(u.target).message], c.undone.Load())
		d.optional = true
		c.ledger.owe(c.key, d)
	}

	return reply, err
}

// subscribe watches or follows the cart, writes to it a little later, and requires the answer or event of that write.
func (c *client) subscribe(page *program, u use) error {
	op, due := "watch", time.Now().Add(thinkTime/2)
	if u.way == byFollow {
		op = "follow"
	}

	writer := &client{site: c.site, rand: newRand(c.rand.Uint64()), key: c.key, address: c.address}
	written := make(chan error, 1)

	time.AfterFunc(time.Until(due), func() { written <- writer.useRoute(addPath, nestedAmount) })

	_, err := c.exchange(page, u, c.frameOf(op, page, u), func(data []byte) (bool, error) {
		var fields map[shape]int64
		if err := json.Unmarshal(data, &fields); err != nil {
			return false, fmt.Errorf("%q: %w", data, err)
		}

		if u.way == byWatch {
			return fields["At"] >= due.UnixMilli(), c.checkReply(page.handler(u.target), data)
		}

		// An event keeps the values of the release that appended it, but has the fields of the page's.
		event := page.kind(u.target.kind).event
		if _, ok := fields[event]; ok != event.hasField() || (!ok && len(fields) > 1) {
			return false, fmt.Errorf("the event %s is not of the shape %s", data, event)
		}

		return fields["At"] >= due.UnixMilli(), nil
	})

	if failed := <-written; failed != nil {
		c.failf("%s used the route %s: %v", c.key, addPath, failed)
	}

	return err
}

// exchange sends a request until receive has had enough. It also reports whether a socket was closed under the request.
func (c *client) exchange(page *program, u use, f frame, receive func([]byte) (done bool, err error)) (interrupted bool, err error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), livePatience)
	defer cancel()

	for {
		err = c.attempt(ctx, f, receive)
		interrupted = interrupted || websocket.CloseStatus(err) != -1

		if errors.Is(err, errResend) && c.hasLost(page, u) {
			return interrupted, fmt.Errorf("%w: %w", errLost, err)
		}

		if !errors.Is(err, errResend) || !clock.Pause(ctx, resendDelay) {
			return interrupted, err
		}
	}
}

func (c *client) attempt(ctx context.Context, f frame, receive func([]byte) (bool, error)) error {
	conn, _, err := websocket.Dial(ctx, c.url(httpPort, "/live/socket"), &websocket.DialOptions{
		HTTPClient: c.http, HTTPHeader: http.Header{"X-Forwarded-For": {c.address}}, Subprotocols: []string{"segue.2"},
	})
	if err != nil {
		return err
	}
	defer conn.CloseNow()

	for err = wsjson.Write(ctx, conn, f); err == nil; {
		var text []byte

		_, text, err = conn.Read(ctx)

		events, ok := strings.CutPrefix(string(text), "1\n")
		if !ok {
			continue
		}

		for event := range strings.SplitSeq(events, "\n\n") {
			if done, err := deliver(event, receive); done || err != nil {
				return err
			}
		}
	}

	if websocket.CloseStatus(err) == websocket.StatusServiceRestart {
		return fmt.Errorf("%w: %w", errResend, err)
	}

	return err
}

// deliver passes on an answer or event. Any problem fails the request, unless the node asks for it to be resent.
func deliver(event string, receive func([]byte) (bool, error)) (done bool, err error) {
	fields := map[string]string{}

	for line := range strings.SplitSeq(event, "\n") {
		name, value, _ := strings.Cut(line, ": ")
		fields[name] = value
	}

	switch data := []byte(fields["data"]); fields["event"] {
	case "end":
		var problem struct {
			Retry     bool `json:"retry"`
			Elsewhere bool `json:"elsewhere"`
		}

		if json.Unmarshal(data, &problem) == nil && (problem.Retry || problem.Elsewhere) {
			return false, fmt.Errorf("%w: %s", errResend, data)
		}

		return false, fmt.Errorf("ended with %s", data)
	case "problem", "reset":
		return false, fmt.Errorf("received %q", event)
	case "gap":
		return false, nil
	default:
		if len(data) == 0 {
			return false, nil
		}

		return receive(data)
	}
}
