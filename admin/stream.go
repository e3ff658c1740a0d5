package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/stream"
)

// Follow yields the items of a process's event stream that come after a cursor, with masked fields
// as placeholders. It continues after a [*ProblemError] about the process, such as
// [segue.ErrNotFound], and always ends with an error: [ErrUnreachable] if the connection was closed.
// Call it again with the last cursor to resume.
func (c *Client) Follow(
	ctx context.Context, process segue.Address, name string, after stream.Cursor,
) iter.Seq2[stream.Item[json.RawMessage], error] {
	path := apiwire.StreamPrefix + apiwire.ProcessPath(process) + "?" + url.Values{"stream": {name}, "after": {string(after)}}.Encode()

	return func(yield func(apiwire.Item, error) bool) {
		err := c.follow(ctx, path, yield)
		if err != nil {
			yield(apiwire.Item{}, err)
		}
	}
}

// follow returns nil only if yield has returned false.
func (c *Client) follow(ctx context.Context, path string, yield func(apiwire.Item, error) bool) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	silence := time.AfterFunc(eventTimeout, func() { cancel(errSilent) })
	defer silence.Stop()

	resp, err := c.send(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if !strings.HasPrefix(resp.Header.Get("Content-Type"), apiwire.TypeSSE) {
		answer, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponse+1)) // a truncated body fails to decode

		return cmp.Or(c.read(resp, answer, new(any)), errors.New("the response is not an event stream"))
	}

	for frame, err := range apiwire.ReadFrames(resp.Body, maxResponse) {
		if err != nil {
			return c.transportError(ctx, err)
		}

		silence.Stop() // time spent in the caller's loop body must not count as a stalled stream

		if frame.Event == apiwire.EventProblem {
			failure := &ProblemError{}
			err = cmp.Or(json.Unmarshal(frame.Data, &failure.Problem), error(failure))
		}

		item, ok := frame.Item()
		if (err != nil && !yield(apiwire.Item{}, err)) || (ok && !yield(item, nil)) {
			return nil
		}

		silence.Reset(eventTimeout)
	}

	return fmt.Errorf("%w: the node closed the stream", ErrUnreachable)
}
