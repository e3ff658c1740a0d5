//go:build scenarios

package service_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/stream"
)

// A follower is reset when the state that answered its query is replaced. The stream stays empty, so its positions alone cannot
// tell the states apart.
func TestAReplacedAnswerResetsItsFollowers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, v := testcluster.Volatile(seguetest.New(t)), oldChat(plenty)
		n := c.Start(v.Config)
		v.post(t, n, 0)

		var backup bytes.Buffer

		ctx := t.Context()
		_, err := c.Admin().Backup(ctx, &backup, nil)
		must(t, err)

		after := func(want string, change func()) {
			t.Helper()

			_, cursor, err := node.QueryWithCursor(ctx, n.Node, v.summary, v.lines, "a", struct{}{})
			must(t, err)

			connected := record(func(yield func(stream.Item[oldLine], error) bool) {
				for item, err := range v.lines.Follow(ctx, n.Node, "a", cursor) {
					if !errors.Is(err, segue.ErrNotFound) {
						yield(item, err)
					}
				}
			})
			expectTranscripts(t, c, "", connected)
			change()
			expectTranscripts(t, c, want, connected, record(v.lines.Client().Follow(ctx, connect(t, n), "a", cursor)))
		}

		after("reset", func() {
			_, err := c.Admin().PutProcess(ctx, admin.PutRequest{Process: "room/a", State: []byte(`{"Said":7,"Notices":[],"Lines":{},"Hidden":{},"Members":{}}`), Force: true})
			must(t, err)
		})
		after("reset", func() {
			_, err := c.Admin().Restore(ctx, bytes.NewReader(backup.Bytes()), int64(backup.Len()),
				admin.RestoreOptions{Select: &admin.RestoreSelection{Prefixes: []string{"room/a"}}}, nil)
			must(t, err)
		})
		after("reset", func() {
			_, err := v.end.Call(ctx, n.Node, "a", struct{}{})
			must(t, err)
			v.post(t, n, 0)
		})
		after("1 2", func() {
			c.Start(newChat(plenty).Config)
			c.Rollout("2.0.0")
			v.post(t, n, 1)
			c.Undo()
			v.post(t, n, 1)
		})
	})
}

func TestAFollowerOfAMissingProcessIsOwedItsFirstEvents(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, v := testcluster.Volatile(seguetest.New(t)), oldChat(node.Retention{Count: 2})
		n := c.Start(v.Config)

		follower := record(v.lines.Follow(t.Context(), n.Node, "a", stream.Oldest))
		expectTranscripts(t, c, "not_found", follower)
		v.post(t, n, 5)
		expectTranscripts(t, c, "not_found gap:3 4 5", follower)
	})
}

func TestFollowersChooseAVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, v := testcluster.Volatile(seguetest.New(t)), newChat(plenty)
		n := c.Start(v.Config)
		v.post(t, n, 2)

		for item, err := range v.lines.FollowJSON(t.Context(), n.Node, "a", stream.Oldest, 1) {
			if err != nil || string(item.Event) != `{"N":1,"Text":"hi"}` {
				t.Errorf("version 1 = %s, %v", item.Event, err)
			}

			break
		}

		expectTranscripts(t, c, "not_yet_served", record(v.lines.FollowJSON(t.Context(), n.Node, "a", stream.Oldest, 3)))

		// An EventSource survives a temporary refusal, but not a final one.
		for path, want := range map[string]int{
			"a/lines?event_version=3": http.StatusOK, "/v1/call/room/a/summary?reply_version=2": http.StatusOK, "a/hidden": http.StatusNotFound,
		} {
			resp := get(t, n, path, "Cache-Control", "no-cache")
			if body, _ := io.ReadAll(resp.Body); resp.StatusCode != want || bytes.HasPrefix(body, []byte("retry: ")) != (want == http.StatusOK) {
				t.Errorf("%s: %d %s, want status %d", path, resp.StatusCode, body, want)
			}
		}

		get(t, n, "a/lines")

		metrics, err := fleet.Get(t.Context(), n.HTTPClient(), "http://"+n.Addrs().Ops+"/metrics")
		if !bytes.Contains(metrics.Body, []byte("segue_followers{via=\"gateway\"} 1\n")) {
			t.Errorf("the follower is not counted: %v", err)
		}
	})
}
