//go:build e2e

package passing_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const users = 40

// onNew returns the users whose uploads through a node reach the new release.
func onNew(t *testing.T, addr string) (served []int) {
	t.Helper()

	for user := range users {
		release, err := ask(t, addr, user, make([]byte, 300_000))
		fleettest.Must(t, err)

		if release == newRelease {
			served = append(served, user)
		}
	}

	return served
}

func TestClientsArePassedToAndFromPrevious(t *testing.T) {
	t.Parallel()

	for name, programs := range map[string][2]string{"upgrade": {released(t), current(t)}, "downgrade": {current(t), released(t)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			p := startPair(t, fleettest.New(t), programs[0], programs[1], 50, 100)

			var moved []int

			fleettest.Eventually(t, "both nodes give the same users to the new release", func() error {
				moved = onNew(t, p.old)
				if back := onNew(t, p.next); len(moved) == 0 || len(moved) == users || !slices.Equal(moved, back) {
					return fmt.Errorf("the old node gives it %v, and the new one %v", moved, back)
				}

				return nil
			})

			ctx := fleettest.Context(t, fleettest.Timeout)

			socket, _, err := websocket.Dial(ctx, "ws://"+p.old+"/socket", &websocket.DialOptions{HTTPHeader: headerOf(moved[0])})
			fleettest.Must(t, err)

			defer socket.CloseNow()

			if _, release, err := socket.Read(ctx); string(release) != newRelease {
				t.Fatalf("the socket is served by %q: %v", release, err)
			}

			_, err = p.admin.AbortRollout(ctx, 1, admin.AbortRequest{})
			fleettest.Must(t, err)

			if _, _, err := socket.Read(ctx); websocket.CloseStatus(err) != websocket.StatusServiceRestart {
				t.Errorf("the socket ended with %v, want its handler's request to reconnect", err)
			}

			for _, addr := range []string{p.old, p.next} {
				awaitRelease(t, addr, moved[0], oldRelease)
			}
		})
	}
}

// Only a missing asset is tried on the other release. A handler's refusal stands.
func TestRefusalsStandBesidePrevious(t *testing.T) {
	t.Parallel()

	for name, programs := range map[string][2]string{"upgrade": {released(t), current(t)}, "downgrade": {current(t), released(t)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			for _, v := range startPair(t, fleettest.New(t), programs[0], programs[1], 50, 100).visitors(t) {
				v.expect(t, "/only/"+v.other()+"/app.js", http.StatusOK, v.other())
				v.expect(t, "/only/"+v.other()+"/42", http.StatusNotFound, v.release)
				v.expect(t, "/only/"+v.other()+"/42.js", http.StatusNotFound, v.release)
			}
		})
	}
}
