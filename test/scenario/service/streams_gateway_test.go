//go:build scenarios

package service_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/client"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/stream"
)

func get(t *testing.T, n *seguetest.Node, path string, header ...string) *http.Response {
	t.Helper()

	if path[0] != '/' {
		path = "/v1/streams/room/" + path
	}

	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addrs().Gateway+path, http.NoBody)
	must(t, err)
	r.Header.Set("Accept", "text/event-stream")

	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}

	resp, err := n.HTTPClient().Do(r)
	must(t, err)
	t.Cleanup(func() { resp.Body.Close() })

	return resp
}

func itemsOf(resp *http.Response) iter.Seq2[stream.Item[oldLine], error] {
	return func(yield func(stream.Item[oldLine], error) bool) {
		for f := range apiwire.ReadFrames(resp.Body, 1<<20) {
			if raw, ok := f.Item(); ok {
				item := stream.Item[oldLine]{Type: raw.Type}

				err := json.Unmarshal(raw.Event, &item.Event)
				if item.Event.Text == "" {
					err = errors.New("the event was not converted")
				}

				yield(item, err)
			}
		}
	}
}

// expectFrames matches each frame as "NUMBER|EVENT|DATA", and returns the last ID.
func expectFrames(t *testing.T, resp *http.Response, want ...string) string {
	t.Helper()

	defer time.AfterFunc(time.Minute, func() { resp.Body.Close() }).Stop()

	for f := range apiwire.ReadFrames(resp.Body, 1<<20) {
		if f.ID == "" && f.Data == nil {
			continue
		}

		number, _, _ := strings.Cut(f.ID, "-")
		if got := fmt.Sprintf("%s|%s|%s", number, f.Event, f.Data); !strings.Contains(got, want[0]) {
			t.Fatalf("got %s, want %s", got, want[0])
		}

		want = want[1:]
		if len(want) == 0 {
			return f.ID
		}
	}

	t.Fatalf("status %d, and the stream ended before %q", resp.StatusCode, want)

	return ""
}

func TestServerSentEvents(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		v := newChat(node.Retention{Count: 2})
		n, keeper := c.Start(v.Config), c.Start(keeperConfig())
		v.post(t, n, 3)

		for _, via := range []*seguetest.Node{n, keeper} {
			id := expectFrames(t, get(t, via, "a/lines?event_version=1"), `2||{"N":2,"Text":"hi"}`)
			expectFrames(t, get(t, via, "a/lines?after=0-0&integers=string", "Last-Event-ID", id), `3||{"N":"3","Body"`)
			expectFrames(t, get(t, via, "a/lines?after=0-0"), `1|gap|{"missed":1}`, "2||{")
			expectFrames(t, get(t, via, "a/lines?query=summary&integers=string"), `3|answer|{"Said":"3"`)
			expectFrames(t, get(t, via, "a/lines?query=summary", "Last-Event-ID", id), "3||{")
			expectFrames(t, get(t, via, "a/lines?query=summary&after=2-x"), "|reset|{}", `3|answer|{"Said":3`)
			expectFrames(t, get(t, via, "a/typo"), "unknown_message")

			s, cursor, err := client.QueryWithCursor(t.Context(), connect(t, via), v.summary.Method(), v.lines.Client(), "a", struct{}{})
			if err != nil || s.Said != 3 || !strings.HasPrefix(string(cursor), "3-") {
				t.Errorf("QueryWithCursor = %v, %q, %v", s, cursor, err)
			}

			_, _, err = client.QueryWithCursor(t.Context(), connect(t, via), v.summary.Method(), v.lines.Client(), "none", struct{}{})
			if !errors.Is(err, segue.ErrNotFound) {
				t.Errorf("QueryWithCursor of a missing process: %v", err)
			}
		}

		expectFrames(t, get(t, keeper, "a/hidden"), "unknown_message")
		expectFrames(t, get(t, keeper, "a/lines?query=say"), "not a query")

		for path, want := range map[string]string{
			"a/hidden": "unknown_message", "a/lines?event_version=3": "not_yet_served", "a/lines?after=x": "invalid cursor",
			"a/lines?query=say": "not a query", "a/lines?member=": "is empty", "a/lines?member=%ff": "UTF-8", "a/lines?x=1": "unknown or repeated",
			"a/lines?reply_version=1": "event_version", "a/$events": "invalid stream name", "a": "segments",
			"/v1/openapi.json": "/v1/streams/room/{key}/lines",
		} {
			if body, _ := io.ReadAll(get(t, n, path).Body); !strings.Contains(string(body), want) || strings.Contains(string(body), "{key}/hidden") {
				t.Errorf("%s: %s, want %q", path, body, want)
			}
		}

		for item, err := range keeper.Admin().Follow(t.Context(), segue.Address{Kind: "room", Key: "a"}, "lines", stream.Oldest) {
			if err != nil || !bytes.Contains(item.Event, []byte("masked")) || bytes.Contains(item.Event, []byte("hunter2")) {
				t.Errorf("an operator gets %s, %v", item.Event, err)
			}

			break
		}
	})
}

// An operator reads the state with its log, and writes it back without one event.
func TestRepairKeepsCursors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		v := newChat(plenty)
		n := c.Start(v.Config)
		v.post(t, n, 3)

		live := record(v.lines.Follow(t.Context(), n.Node, "a", stream.Oldest))
		expectTranscripts(t, c, "1 2 3", live)

		d, err := c.Admin().GetProcess(t.Context(), segue.Address{Kind: "room", Key: "a"})
		must(t, err)

		var state map[string]any

		must(t, json.Unmarshal(d.State, &state))
		delete(state["Lines"].(map[string]any), "2")

		edited, _ := json.Marshal(state)
		if bytes.Contains(edited, []byte("hunter2")) {
			t.Errorf("the state is not masked: %s", edited)
		}

		_, err = c.Admin().PutProcess(t.Context(), admin.PutRequest{Process: "room/a", State: edited, ETag: d.ETag})
		must(t, err)
		v.post(t, n, 1)
		expectTranscripts(t, c, "1 2 3 4", live)
		expectTranscripts(t, c, "1 gap:1 3 4", record(v.lines.Follow(t.Context(), n.Node, "a", stream.Oldest)))
	})
}

// A counted value counts its conversions to JSON, and has none if it is negative.
type counted int

var encodings atomic.Int64

func (c counted) MarshalJSON() ([]byte, error) {
	encodings.Add(1)

	if c < 0 {
		return nil, errors.New("negative")
	}

	return json.Marshal(int(c))
}

func TestFanOutEncodesOnceAndSpreadsDisconnects(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		type event struct{ N counted }

		v := defineChat("1.0.0", nil, plenty, func(n int64, _ string) event { return event{counted(3 - 2*n)} },
			node.Query("count", func(_ *node.Turn, r *room[event], _ struct{}) (event, error) { return event{counted(r.Said)}, nil }))
		n := c.Start(v.Config)
		v.post(t, n, 0)

		const connections = 40

		ends := make(chan time.Time, connections)

		for i := range connections {
			resp := get(t, n, []string{"a/lines", "/v1/call/room/a/count"}[i%2])

			go func() {
				if body, _ := io.ReadAll(resp.Body); !bytes.Contains(body, []byte(`{"N":1}`)) {
					t.Errorf("a connection got %q", body)
				}

				ends <- time.Now()
			}()
		}

		c.Advance(time.Second)
		encodings.Store(0)
		v.post(t, n, 1)
		c.Advance(time.Second)

		if got := encodings.Load(); got != 2 {
			t.Errorf("%d encodings, want one of the event and one of the answer", got)
		}

		v.post(t, n, 1)
		expectFrames(t, get(t, n, "a/lines"), "1||{", `2|gap|{"missed":1}`)
		must(t, c.Stop(n))

		distinct := map[time.Time]bool{}
		for range connections {
			distinct[<-ends] = true
		}

		if len(distinct) < connections/2 {
			t.Errorf("%d connections ended at only %d different times", connections, len(distinct))
		}
	})
}
