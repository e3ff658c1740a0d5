package rpc_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/net/rpc"
	"github.com/segue-cluster/segue/internal/wire"
)

// A caller writes its own request only if the socket is certain to take it. The pipe here takes
// nothing, so a caller that did write would miss its deadline.
func TestCallerDoesNotWriteWhatMayBlock(t *testing.T) {
	for name, before := range map[string]func(t *testing.T, c *rpc.Conn, peer *frames) (body string){
		"a large request": func(*testing.T, *rpc.Conn, *frames) string { return strings.Repeat("x", 64<<10) },
		"after an abandoned request": func(t *testing.T, c *rpc.Conn, peer *frames) string {
			t.Helper()

			first := do(t.Context(), c, "first")
			_, id, _ := peer.next(t)

			ctx, cancel := context.WithCancel(t.Context())
			second := do(ctx, c, "second")

			peer.next(t)
			cancel()
			<-second

			peer.send(t, wire.Reply, id, "") // says nothing about the second
			<-first

			return "third"
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, peer, _ := bare(t, rpc.Config{}, nil)
				body, began := before(t, c, peer), time.Now()

				_, _, err := c.Do(t.Context(), began.Add(time.Second), wire.Call, []byte(body))
				wantError(t, err, segue.ErrOutcomeUnknown, context.DeadlineExceeded)

				if took := time.Since(began); took != time.Second {
					t.Errorf("Do() returned after %v, want at its deadline", took)
				}
			})
		})
	}
}

// Frames queued while the reader or a caller writes are left to the writer goroutine.
func TestRepliesFollowADirectWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var later func(wire.FrameType, []byte)

		_, peer, _ := bare(t, rpc.Config{Handler: func(_ context.Context, _ wire.FrameType, body []byte, reply func(wire.FrameType, []byte)) {
			if string(body) == "later" {
				later = reply
			} else {
				reply(wire.Reply, body)
			}
		}}, nil)

		peer.send(t, wire.Call, 1, "later")
		peer.send(t, wire.Call, 2, "now")
		synctest.Wait() // the reader is in its write
		later(wire.Reply, []byte("later"))

		for _, want := range []string{"now", "later"} {
			if _, _, body := peer.next(t); body != want {
				t.Errorf("received %q, want %q", body, want)
			}
		}
	})
}
