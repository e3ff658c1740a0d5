package admin

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// An Event is something that happened in the cluster.
type Event struct {
	// Index is the Raft index of the event, for [EventFilter.Since]. It is zero if Hint is set.
	Index   uint64          `json:"index,omitempty"`
	Time    time.Time       `json:"time,omitzero"`
	Type    string          `json:"type"`           // SUBJECT.VERB, or [EventGap]
	Node    string          `json:"node,omitempty"` // name
	To      string          `json:"to,omitempty"`   // name of the receiving node, such as the target of a handoff
	Shards  []segue.ShardID `json:"shards,omitempty"`
	Rollout segue.Revision  `json:"rollout,omitempty"`
	Text    string          `json:"text"`
	// Hint marks a local observation of the responding node. Such an event is not in the Raft log, so other nodes
	// do not have it, and a client that resumes does not receive it later.
	Hint bool `json:"hint,omitempty"`
}

// Matches reports whether the list has the type of e, or its subject: the part before the dot. An empty list
// matches all events, and an [EventGap] always matches.
func (e *Event) Matches(types []string) bool {
	subject, _, _ := strings.Cut(e.Type, ".")

	return len(types) == 0 || e.Type == EventGap || slices.Contains(types, e.Type) || slices.Contains(types, subject)
}

// EventGap is the type of an event that marks possibly missing events.
const EventGap = "gap"

var errSilent = errors.New("the event stream stalled")

// EventFilter selects events for [Client.Events].
type EventFilter struct {
	Since  uint64   // with Resume, the index after which to start
	Resume bool     // start after Since, with an [EventGap] if events have expired
	Follow bool     // keep streaming new events
	Types  []string // full types or their subjects; empty for all
}

// Events calls f for each event in order, and returns the first error from f. With filter.Follow
// it returns nil only when the node stops; a broken connection matches [ErrUnreachable].
func (c *Client) Events(ctx context.Context, filter EventFilter, f func(Event) error) error {
	q := url.Values{}
	if filter.Resume {
		q.Set("since", strconv.FormatUint(filter.Since, 10))
	}

	if len(filter.Types) > 0 {
		q.Set("type", strings.Join(filter.Types, ","))
	}

	accept := apiwire.TypeJSONL
	if filter.Follow {
		accept = apiwire.TypeSSE // this format has heartbeats
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	req, err := c.request(ctx, http.MethodGet, "/v1/events?"+q.Encode(), nil)
	if err != nil {
		return err
	}

	req.Header.Set("Accept", accept)

	silence := time.AfterFunc(eventTimeout, func() { cancel(errSilent) })
	defer silence.Stop()

	resp, err := c.http.Do(req)
	if err != nil {
		return c.transportError(ctx, err)
	}
	defer resp.Body.Close()

	if mediaType, _, err := mime.ParseMediaType(resp.Header.Get("Content-Type")); err != nil || mediaType != accept {
		answer, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse+1))
		if err != nil {
			return c.transportError(ctx, err)
		}

		return c.read(resp, answer, new(any))
	}

	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, maxEvent)

	for lines.Scan() {
		silence.Reset(eventTimeout)

		line := bytes.TrimPrefix(lines.Bytes(), []byte("data: "))
		if !bytes.HasPrefix(line, []byte("{")) {
			continue // a line of a server-sent event that carries no data
		}

		var e Event
		if err := json.Unmarshal(line, &e); err != nil {
			return fmt.Errorf("%w at %s: failed to decode an event: %w", ErrUnreachable, c.name, err)
		}

		if err := f(e); err != nil {
			return err
		}
	}

	if err := lines.Err(); err != nil {
		return c.transportError(ctx, err)
	}

	return nil
}
