package rooms

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

const (
	roomCount = 24
	users     = 60 // each has its own address, writes, and keeps a WebSocket open
	meanPause = 1500 * time.Millisecond
)

// clients are the service's users, behind a load balancer that routes by readiness. They never repeat a request.
type clients struct {
	http     *http.Client
	backends atomic.Pointer[[]string]
	shouts   atomic.Int64 // uses of the feature

	mu           sync.Mutex // guards the fields below
	acknowledged [roomCount][]string
	failures     []error
	misrouted    int            // requests that the load balancer, which polls, sent to a node that had stopped
	sockets      map[string]int // the number of open sockets, by release
}

func newClients() *clients {
	return &clients{http: &http.Client{Transport: &http.Transport{}, Timeout: time.Minute}, sockets: map[string]int{}}
}

func (c *clients) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()

	f()
}

func (c *clients) origin() string {
	backends := *c.backends.Load()

	return "http://" + backends[rand.N(len(backends))]
}

func (c *clients) url(room int, rest string) string {
	return fmt.Sprint(c.origin(), "/rooms/", room, rest)
}

func addressOf(user int) string { return fmt.Sprint("192.0.2.", user) }

// start creates the rooms and runs the users until stop is called. A third of their requests go to one room.
func (c *clients) start(ctx context.Context) (stop func()) {
	for room := range roomCount {
		c.say(ctx, 0, room, "first")
	}

	ctx, cancel := context.WithCancel(ctx)

	var running sync.WaitGroup

	for user := range users {
		random := rand.New(rand.NewPCG(uint64(user), 1))
		skewed := rand.NewZipf(random, 1.2, 1, roomCount-1)
		home := int(skewed.Uint64())

		running.Go(func() { c.listen(ctx, user, home) })
		running.Go(func() {
			for i := user; clock.Pause(ctx, rand.N(2*meanPause)); i++ {
				c.act(ctx, user, int(skewed.Uint64()), i)
			}
		})
	}

	return func() {
		cancel()
		running.Wait()
	}
}

func (c *clients) act(ctx context.Context, user, room, step int) {
	switch {
	case step%50 == 0:
		_, err := fleet.Post(ctx, c.http, c.url(room, "/votes"), "", "X-Forwarded-For", addressOf(user))
		c.note(ctx, err)
	case step%10 == 2:
		c.visit(ctx, user, room)
		c.say(ctx, user, room, fmt.Sprint(user, "-", step))
	case step%10 == 1:
		_, err := c.read(ctx, user, room)
		c.note(ctx, err)
	default:
		c.say(ctx, user, room, fmt.Sprint(user, "-", step))
	}
}

func (c *clients) note(ctx context.Context, err error) {
	switch op, ok := errors.AsType[*net.OpError](err); {
	case err == nil || ctx.Err() != nil:
	case ok && op.Op == "dial":
		c.locked(func() { c.misrouted++ })
	default:
		c.locked(func() { c.failures = append(c.failures, err) })
	}
}

func (c *clients) say(ctx context.Context, user, room int, id string) {
	c.write(ctx, user, room, "/lines", id)
}

func (c *clients) write(ctx context.Context, user, room int, path, id string) {
	_, err := fleet.Post(ctx, c.http, c.url(room, path+"?id="+id), "", "X-Forwarded-For", addressOf(user))
	if err == nil {
		c.locked(func() { c.acknowledged[room] = append(c.acknowledged[room], id) })
	}

	c.note(ctx, err)
}

func (c *clients) read(ctx context.Context, user, room int) (lines []string, err error) {
	resp, err := fleet.Get(ctx, c.http, c.url(room, ""), "X-Forwarded-For", addressOf(user))
	if err == nil {
		err = json.Unmarshal(resp.Body, &lines)
	}

	return lines, err
}

// listen follows a room, and reconnects only when its socket is closed.
func (c *clients) listen(ctx context.Context, user, room int) {
	options := &websocket.DialOptions{HTTPClient: c.http, HTTPHeader: http.Header{"X-Forwarded-For": {addressOf(user)}}}
	cursor := ""

	for clock.Pause(ctx, rand.N(meanPause)) {
		conn, resp, err := websocket.Dial(ctx, c.url(room, "/live?after="+url.QueryEscape(cursor)), options)
		if err != nil {
			c.note(ctx, err)

			continue
		}

		c.locked(func() { c.sockets[resp.Header.Get("Release")]++ })

		for err == nil {
			err = wsjson.Read(ctx, conn, &cursor)
		}

		c.locked(func() { c.sockets[resp.Header.Get("Release")]-- })

		_ = conn.CloseNow()
	}
}

// connectedTo returns nil if every user has a socket on a release.
func (c *clients) connectedTo(version string) (err error) {
	c.locked(func() {
		if c.sockets[version] != users {
			err = fmt.Errorf("the sockets by release are %v, want %d on %s", c.sockets, users, version)
		}
	})

	return err
}

// audit checks that the rooms have every acknowledged line, and no line twice. The users must have stopped.
func (c *clients) audit(ctx context.Context) (writes int, err error) {
	for room, acknowledged := range &c.acknowledged {
		lines, unread := c.read(ctx, 0, room)
		if unread != nil {
			return 0, unread
		}

		distinct := slices.Compact(slices.Sorted(slices.Values(lines)))
		lost := slices.DeleteFunc(slices.Clone(acknowledged), func(id string) bool { return slices.Contains(distinct, id) })
		writes += len(acknowledged)

		if len(lost) > 0 || len(distinct) < len(lines) {
			err = errors.Join(err, fmt.Errorf("room %d lacks the lines %v, and has %d twice", room, lost, len(lines)-len(distinct)))
		}
	}

	return writes, err
}
