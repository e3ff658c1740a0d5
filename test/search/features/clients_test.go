//go:build scenarios

package features_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

const (
	clientCount  = 12
	usesPerVisit = 3
	thinkTime    = time.Second // at most, before each use
	sweepEvery   = time.Second
	sweepKey     = "swept"
	gatewayToken = "gateway-token"
)

// A ledger collects what the callers have observed.
type ledger struct {
	mu       sync.Mutex
	debts    map[string][]debt // by key
	failures []string
	requests int
	excused  int
}

func (l *ledger) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()

	f()
}

func (l *ledger) owe(key string, d debt) {
	l.locked(func() { l.debts[key] = append(l.debts[key], d) })
}

func (l *ledger) debtsOf(key string) (debts []debt) {
	l.locked(func() { debts = slices.Clone(l.debts[key]) })

	return debts
}

// A client loads a page and uses what it offers, on processes of its own. It repeats no request, except as the module of live does.
type client struct {
	*site

	rand    *rand.Rand
	key     string
	address string
	serial  int
}

func (c *client) run(ctx context.Context) {
	for ctx.Err() == nil {
		c.visit(ctx)
	}
}

// visit ends when ctx does, but lets its request finish.
func (c *client) visit(ctx context.Context) {
	page, err := c.load()
	if err != nil {
		c.failf("%s could not load its page: %v", c.key, err)
		clock.Pause(ctx, thinkTime)

		return
	}

	for range usesPerVisit {
		if !clock.Pause(ctx, time.Duration(c.rand.Int64N(int64(thinkTime)))) {
			return
		}

		u, began := pick(c.rand, page.offers...), time.Now()
		c.ledger.locked(func() { c.ledger.requests++ })

		err := c.use(page, u)

		switch {
		case err == nil && time.Since(began) < thinkTime:
			continue
		case err == nil:
		case errors.Is(err, errLost), c.hasLost(page, u):
			c.notef("%s has lost the %v of %s: %v", c.key, u, page.version, err)
			c.ledger.locked(func() { c.ledger.excused++ })
		default:
			c.failf("%s used the %v of %s: %v", c.key, u, page.version, err)
		}

		return
	}
}

func (c *client) load() (*program, error) {
	resp, err := fleet.Get(c.t.Context(), c.http, c.url(httpPort, "/"), "X-Forwarded-For", c.address)
	if err != nil {
		return nil, err
	}

	return c.pages[string(resp.Body)], nil
}

func (c *client) url(port, path string) string {
	return "http://" + pick(c.rand, *c.backends.Load()...) + port + path
}

// hasLost is the only excuse for a failed request: the client's release has changed since its page, to one that lacks the feature.
func (c *client) hasLost(page *program, u use) bool {
	now, err := c.load()

	return err == nil && now != page && !now.serves(page, u)
}

// serves reports whether a release could serve a feature of another release's page, if it ran alone.
func (p *program) serves(page *program, u use) bool {
	if u.way == byRoute {
		_, ok := p.route(u.path)

		return ok
	}

	own, wanted := p.bindings[u.target], page.bindings[u.target]
	if own == nil || own.messageVersion < wanted.messageVersion || own.replyVersion < wanted.replyVersion {
		return false
	}

	if u.way == byFollow {
		return true
	}

	h, used := p.handler(u.target), page.handler(u.target)
	if used.alias != "" {
		return false
	}

	converts := u.way != byGateway && p.previous != nil
	keeps := func(from, to shape) bool { return from == to || gains(from, to) }

	return converts || (keeps(used.message, h.message) && keeps(used.reply, h.reply))
}

func (c *client) use(page *program, u use) error {
	amount := 2 + c.rand.Int64N(1000)

	if u.way == byRoute {
		return c.useRoute(u.path, amount)
	}

	if u.way == byWatch || u.way == byFollow {
		return c.subscribe(page, u)
	}

	h := page.handler(u.target)
	send := c.callGateway

	if u.way == byLive {
		send = c.callLive
	}

	reply, err := send(page, u, messageOf(h.message, amount))
	if err != nil {
		return err
	}

	c.acknowledge(c.key, page.release, u.way, u.target, amount)

	return c.checkReply(h, reply)
}

func messageOf(s shape, amount int64) json.RawMessage {
	if !s.hasField() {
		return []byte("{}")
	}

	return fmt.Appendf(nil, `{%q:%d}`, s, amount)
}

func (c *client) requestID() string {
	c.serial++

	return fmt.Sprint(c.key, "-", c.serial)
}

func (c *client) useRoute(path string, amount int64) error {
	resp, err := fleet.Post(c.t.Context(), c.http, c.url(httpPort, fmt.Sprint(path, "/", c.key, "?amount=", amount)), "", "X-Forwarded-For", c.address)
	if err != nil {
		return err
	}

	served := c.release(resp.Header.Get(headerServed))
	route, _ := served.route(path)

	for _, target := range route.targets() {
		c.acknowledge(c.key, served, byRoute, target, amount)
	}

	return c.checkReply(served.handler(route.target), resp.Body)
}

func (c *client) callGateway(page *program, u use, message json.RawMessage) ([]byte, error) {
	header := []string{"X-Forwarded-For", c.address, "Authorization", "Bearer " + gatewayToken, "Segue-Request-Id", c.requestID()}

	if b := page.bindings[u.target]; u.way == byVersions {
		header = append(header,
			"Segue-Message-Version", strconv.Itoa(int(b.messageVersion)), "Segue-Reply-Version", strconv.Itoa(int(b.replyVersion)))
	}

	path := fmt.Sprint("/v1/call/", u.target.kind, "/", c.key, "/", page.handler(u.target).currentName())
	resp, err := fleet.Post(c.t.Context(), c.http, c.url(gatewayPort, path), string(message), header...)

	return resp.Body, err
}

func (s *site) acknowledge(key string, caller *release, w way, target id, amount int64) {
	if !caller.handler(target).query {
		s.ledger.owe(key, s.debtOf(caller, w, target, amount, s.undone.Load()))
	}
}

// checkReply requires the field of the caller's release. If the new release drops it, its step decides the value.
func (s *site) checkReply(h *handler, reply []byte) error {
	if next := s.next.handler(h.id); !h.reply.hasField() || (next != nil && !next.reply.hasField()) {
		return nil
	}

	var fields map[shape]int64
	if err := json.Unmarshal(reply, &fields); err != nil || fields[h.reply] != marker {
		return fmt.Errorf("the reply is %q, want the %s %d", reply, h.reply, marker)
	}

	return nil
}

// sweep is a goroutine of a node's own. Its calls may fail only if its release is refused or undone.
func (s *site) sweep(ctx context.Context, p *program, target id) {
	for clock.Pause(ctx, sweepEvery) {
		reply, err := p.bindings[target].call(ctx, sweepKey, nestedAmount)
		if err == nil {
			s.acknowledge(sweepKey, p.release, byOwnRoutines, target, nestedAmount)
			err = s.checkReply(p.handler(target), reply)
		} else {
			d := s.debtOf(p.release, byOwnRoutines, target, nestedAmount, true)
			d.optional = true
			s.ledger.owe(sweepKey, d)
		}

		if err != nil && ctx.Err() == nil && !s.undone.Load() && !s.mayBeRefused() {
			s.failf("a goroutine of %s called %v: %v", p.version, target, err)
		}
	}
}

// startClients creates the processes that pages read, and runs the clients until stop is called.
func (s *site) startClients() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())

	var running sync.WaitGroup

	for i := range clientCount {
		c := &client{site: s, rand: rand.New(rand.NewPCG(s.seed, uint64(i+1))), key: fmt.Sprint("client", i), address: fmt.Sprint("192.0.2.", i)}
		if err := c.useRoute(addPath, nestedAmount); err != nil {
			s.failf("%s could not create its cart: %v", c.key, err)
		}

		running.Go(func() { c.run(ctx) })
	}

	return func() {
		cancel()
		running.Wait()
	}
}

func (l *ledger) keys() (keys []string) {
	l.locked(func() { keys = slices.Sorted(maps.Keys(l.debts)) })

	return keys
}
