//go:build e2e

package traffic_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/test/external/traffic/nginx"
)

const reconnectDelay = 200 * time.Millisecond

// A tally counts the responses during one deploy.
type tally struct {
	target     string         // the release that is being deployed
	answered   map[string]int // by kind of request
	passed     map[string]int // likewise, those that an old node has passed to a new one
	passedBack int
	lateAssets int // assets of a release that the user had left
}

// An audience is all clients of the service. A failure of any of them fails the test.
type audience struct {
	t     *testing.T
	front nginx.Front

	users     []*user
	followers []*follower
	stopUsers func()

	mu    sync.Mutex // guards the field below
	tally tally
}

func (a *audience) note(change func(*tally)) {
	a.mu.Lock()
	defer a.mu.Unlock()

	change(&a.tally)
}

// begin starts the tally of a deploy, and returns the previous one.
func (a *audience) begin(target string) (previous tally) {
	a.note(func(t *tally) {
		previous, *t = *t, tally{target: target, answered: map[string]int{}, passed: map[string]int{}}
	})

	return previous
}

func (a *audience) count(kind string, response http.Header) {
	a.note(func(t *tally) {
		t.answered[kind]++

		switch {
		case response.Get("Served-By") == response.Get("Accepted-By"):
		case response.Get("Release") == t.target:
			t.passed[kind]++
		default:
			t.passedBack++
		}
	})
}

func (a *audience) check(kind string, err error) {
	if err != nil && a.t.Context().Err() == nil {
		a.t.Errorf("%s: %s failed: %v", time.Now().Format("15:04:05.000"), kind, err)
	}
}

// repeat runs an action until ctx is done. The pauses vary, so that clients do not act in step.
func (a *audience) repeat(ctx context.Context, kind string, pause time.Duration, action func() error) {
	for clock.Pause(ctx, pause/2+rand.N(pause)) {
		a.check(kind, action())
	}
}

// gather starts all clients.
func gather(t *testing.T, front nginx.Front) *audience {
	t.Helper()

	a := &audience{t: t, front: front}
	a.begin("")

	var users, followers sync.WaitGroup

	active, stop := context.WithCancel(t.Context())
	a.stopUsers = func() {
		stop()
		users.Wait()
	}

	t.Cleanup(a.stopUsers)
	t.Cleanup(followers.Wait)

	for range browsers {
		u := a.newUser()
		u.logIn()

		socket, events := &follower{user: u}, &follower{user: u}
		a.followers = append(a.followers, socket, events)

		users.Go(func() { a.repeat(active, "visit", reconnectDelay, u.visit) })
		followers.Go(func() {
			a.repeat(t.Context(), "socket", reconnectDelay, func() error { return socket.readSocket(t.Context()) })
		})
		followers.Go(func() {
			a.repeat(t.Context(), "events", reconnectDelay, func() error { return events.readEvents(t.Context()) })
		})
	}

	for range uploaders {
		u := a.newUser()
		u.logIn()
		users.Go(func() { a.repeat(active, "upload", uploadEvery, u.upload) })
	}

	for range rpcCallers {
		u := a.newUser()
		session, conn := u.logIn(), u.dialRPC()
		users.Go(func() {
			a.repeat(active, "rpc", rpcPause, func() error { return u.callRPC(conn, session) })
		})
	}

	billing := a.newUser()
	billing.logIn()
	users.Go(func() { billing.requestReports(active) })

	return a
}

// audit stops the users. Each cart must hold exactly the acknowledged writes, and each follower must have seen them all.
func (a *audience) audit() (writes int64) {
	a.t.Helper()
	a.stopUsers()

	for _, u := range a.users {
		resp, err := u.get("audit", "/cart")
		fleettest.Must(a.t, err)

		if got, want := string(resp.Body), strconv.FormatInt(u.items.Load(), 10); got != want {
			a.t.Errorf("a cart has %s items after %s acknowledged writes", got, want)
		}

		writes += u.items.Load()
	}

	for _, f := range a.followers {
		fleettest.Eventually(a.t, "a follower has every event", func() error {
			if seen, want := f.seen.Load(), f.items.Load(); seen != want {
				return fmt.Errorf("it has %d of %d", seen, want)
			}

			return nil
		})
	}

	return writes
}
