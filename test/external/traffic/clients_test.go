//go:build e2e

package traffic_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/stream"
)

// The load. No client repeats a request.
const (
	browsers    = 20
	thinkTime   = 2 * time.Second // twice in each visit of a page
	uploaders   = 5
	uploadEvery = 750 * time.Millisecond
	rpcCallers  = 3
	rpcMessages = 5 // in each stream
	rpcPause    = 200 * time.Millisecond
	reportEvery = time.Second / 15 // more than one node can serve, and half of what three can
)

// A user has an address of its own, and is the only writer of a cart.
type user struct {
	*audience

	dialer *net.Dialer
	http   *http.Client

	items atomic.Int64 // acknowledged writes
}

func (a *audience) newUser() *user {
	u := &user{audience: a, dialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(len(a.users)+1))}}}
	jar, _ := cookiejar.New(nil)
	u.http = &http.Client{Jar: jar, Transport: &http.Transport{DialContext: u.dialer.DialContext}}

	a.users = append(a.users, u)
	a.t.Cleanup(u.http.CloseIdleConnections)

	return u
}

// browserHeader returns the header of a browser. All users have the same one.
func browserHeader() []string {
	return []string{"User-Agent", "Mozilla/5.0 Chrome/156.0.0.0", "Accept-Language", "en-US"}
}

func (u *user) url(path string) string { return "http://" + u.front.HTTP + path }

func (u *user) get(kind, path string, header ...string) (fleet.Response, error) {
	ctx, cancel := context.WithTimeout(u.t.Context(), patience)
	defer cancel()

	resp, err := fleet.Get(ctx, u.http, u.url(path), header...)
	u.count(kind, resp.Header)

	return resp, err
}

func (u *user) send(kind, path, body string) (fleet.Response, error) {
	ctx, cancel := context.WithTimeout(u.t.Context(), patience)
	defer cancel()

	resp, err := fleet.Post(ctx, u.http, u.url(path), body, browserHeader()...)
	u.count(kind, resp.Header)

	return resp, err
}

// post adds one item to the cart.
func (u *user) post(kind, path, body string) (fleet.Response, error) {
	resp, err := u.send(kind, path, body)
	if err != nil {
		return resp, err
	}

	return resp, u.acknowledge(resp.Body, 1)
}

// acknowledge requires that a write has raised the cart's total by an amount.
func (u *user) acknowledge(reply []byte, amount int64) error {
	total, err := strconv.ParseInt(string(reply), 10, 64)
	if before := u.items.Swap(total); err == nil && total != before+amount {
		err = fmt.Errorf("a write has changed the total from %d to %d", before, total)
	}

	return err
}

// logIn gets a session, whose cart the first write creates.
func (u *user) logIn() (session string) {
	_, err := u.get("page", "/", browserHeader()...)
	fleettest.Must(u.t, err)

	_, err = u.post("write", "/cart", "")
	fleettest.Must(u.t, err)

	return u.http.Jar.Cookies(&url.URL{Scheme: "http", Host: u.front.HTTP})[0].Value
}

// visit loads a page and uses it. Its buttons and its second asset are used late, when the user may belong to another release.
func (u *user) visit() error {
	page, err := u.get("page", "/", browserHeader()...)
	if err != nil {
		return err
	}

	release := page.Header.Get("Release")

	for i, path := range strings.Fields(string(page.Body)) {
		if i > 0 {
			if err := u.pressButtons(release); err != nil {
				return err
			}
		}

		written, err := u.post("write", "/cart", "")
		if err != nil {
			return err
		}

		if asset, err := u.get("asset", path, browserHeader()...); err != nil || string(asset.Body) != release {
			return fmt.Errorf("an asset of %s is %q, with the header %v: %w", release, asset.Body, asset.Header, err)
		}

		if written.Header.Get("Release") != release {
			u.note(func(t *tally) { t.lateAssets++ })
		}

		time.Sleep(thinkTime/2 + rand.N(thinkTime))
	}

	if resp, err := u.get("404", "/coupons/expired", browserHeader()...); resp.Status != http.StatusNotFound {
		return fmt.Errorf("a missing coupon has status %d: %w", resp.Status, err)
	}

	return nil
}

func (u *user) upload() error {
	resp, err := u.post("upload", "/upload", large)
	if got, want := resp.Header.Get("Checksum"), fmt.Sprint(crc32.ChecksumIEEE([]byte(large))); err == nil && got != want {
		err = fmt.Errorf("the checksum is %s, want %s", got, want)
	}

	return err
}

// requestReports sends requests at a fixed rate, however long they take.
func (u *user) requestReports(ctx context.Context) {
	var requests sync.WaitGroup
	defer requests.Wait()

	for clock.Pause(ctx, reportEvery) {
		requests.Go(func() {
			_, err := u.get("report", "/report", "Authorization", token)
			u.check("report", err)
		})
	}
}

func (u *user) dialRPC() *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///"+u.front.GRPC, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			return u.dialer.DialContext(ctx, "tcp", addr)
		}))
	fleettest.Must(u.t, err)
	u.t.Cleanup(func() { conn.Close() })

	return conn
}

// callRPC adds items to a cart over one call, and requires its last status.
func (u *user) callRPC(conn *grpc.ClientConn, session string) error {
	ctx, cancel := context.WithTimeout(u.t.Context(), patience)
	defer cancel()

	call, err := conn.NewStream(ctx, new(twoWay.desc()), twoWay.path())
	if err != nil {
		return err
	}

	e := grpcEnd(call)

	for range rpcMessages {
		time.Sleep(rpcPause)
		e.say(session)

		total, err := e.receive()
		if err != nil {
			return err
		}

		if err := u.acknowledge(total, 1); err != nil {
			return err
		}
	}

	call.CloseSend()

	if _, err := e.receive(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("the call ends with %w", err)
	}

	header, err := call.Header()
	u.count("rpc", headerOf(header))

	return err
}

// A follower gets the changes of a user's cart, across reconnections.
type follower struct {
	*user

	cursor stream.Cursor
	seen   atomic.Int64 // the total in the latest event
}

func (f *follower) receive(cursor stream.Cursor, total int64) error {
	f.cursor = cursor

	if before := f.seen.Swap(total); total != before+1 {
		return fmt.Errorf("event %d follows event %d", total, before)
	}

	return nil
}

// readSocket returns nil if the handler asks it to reconnect.
func (f *follower) readSocket(ctx context.Context) error {
	conn, resp, err := websocket.Dial(ctx, f.url("/cart/socket?after="+url.QueryEscape(string(f.cursor))),
		&websocket.DialOptions{HTTPClient: f.http, HTTPHeader: http.Header{"Origin": {f.url("")}}})
	if err != nil {
		return err
	}
	defer conn.CloseNow()

	f.count("socket", resp.Header)

	for err == nil {
		var item stream.Item[count]

		err = wsjson.Read(ctx, conn, &item)
		if err == nil {
			err = f.receive(item.Cursor, item.Event.Items)
		}
	}

	if websocket.CloseStatus(err) == websocket.StatusServiceRestart {
		return nil
	}

	return err
}

// readEvents returns nil if the handler ends the stream.
func (f *follower) readEvents(ctx context.Context) error {
	r, _ := http.NewRequestWithContext(ctx, http.MethodGet, f.url("/cart/events"), http.NoBody)
	r.Header = http.Header{"Accept": {"text/event-stream"}, "Last-Event-Id": {string(f.cursor)}}

	resp, err := f.http.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	f.count("events", resp.Header)

	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("the status is %s", resp.Status)
	}

	var cursor string

	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		switch field, value, _ := strings.Cut(lines.Text(), ": "); field {
		case "id":
			cursor = value
		case "data":
			total, _ := strconv.ParseInt(value, 10, 64)
			if err := f.receive(stream.Cursor(cursor), total); err != nil {
				return err
			}
		}
	}

	return lines.Err()
}
