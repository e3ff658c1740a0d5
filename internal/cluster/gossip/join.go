package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	// Until a node has met a peer, it retries its seeds at intervals that double from firstRetry to lastRetry.
	firstRetry = time.Second
	lastRetry  = 30 * time.Second

	// These limit the addresses that one attempt contacts, in total and concurrently. The least recently tried
	// come first.
	maxContacts        = 16
	concurrentContacts = 8
	maxKnown           = 1024 // limits the addresses taken from Config.KnownAddrs
	maxReasons         = 4    // limits the causes listed in JoinState.Err
)

var errUnencrypted = errors.New("not a Segue gossip port")

// A JoinState reports the progress of peer discovery.
type JoinState struct {
	// Joined is set once another member was seen, whichever side made contact.
	Joined bool
	// Looked is set after the first discovery round, even if there was no address.
	Looked bool
	// Tries counts the attempts that had an address or a name to contact. LastTry is the time
	// of the latest.
	Tries   int
	LastTry time.Time
	// Err is why the last attempt reached no node, or nil. It matches [ErrCookieMismatch],
	// [ErrHungUp] or segue.ErrWrongCluster where these apply. Its text changes only when the
	// causes do.
	Err error
}

// JoinState returns the progress of peer discovery.
func (g *Gossip) JoinState() JoinState {
	g.mu.Lock()
	defer g.mu.Unlock()

	s := g.join
	s.Joined = g.Joined()

	return s
}

// Joined reports whether another member was seen since Run started.
func (g *Gossip) Joined() bool {
	select {
	case <-g.table.met:
		return true
	default:
		return false
	}
}

// reconnect contacts, until ctx ends, every address that should have a member but has none. Memberlist forgets a
// failed member after [Timing.GossipToTheDead], so it would never heal a longer partition by itself.
func (g *Gossip) reconnect(ctx context.Context, list memberList, self netip.AddrPort) {
	// A contact by a peer must not postpone the first round: that peer may not know the cluster yet either.
	var met <-chan struct{}

	backoff := clock.Backoff{Min: firstRetry, Max: lastRetry}

	if g.cfg.SeedsListAll { // cap the backoff, which would add to the wait for an uncached DNS answer
		backoff.Max = max(firstRetry, g.cfg.Timing.Reconnect)
	}

	timer := time.NewTimer(0)
	defer timer.Stop()

	for first := true; ; first = false {
		select {
		case <-ctx.Done():
			return
		case <-met:
			met = nil // the channel stays closed, so stop selecting on it
			backoff = clock.Backoff{Min: g.cfg.Timing.Reconnect, Max: g.cfg.Timing.Reconnect}
			timer.Reset(jitter(backoff.Next()))

			continue
		case <-timer.C:
		}

		start := time.Now()
		g.try(ctx, list, self)
		g.looked()

		if first {
			met = g.table.met
		}

		timer.Reset(max(jitter(backoff.Next())-time.Since(start), firstRetry/10))
	}
}

// jitter adds up to a tenth, so that nodes that started together do not stay
// in step.
func jitter(d time.Duration) time.Duration { return d + rand.N(d/10+1) }

// try contacts the missing addresses once.
func (g *Gossip) try(ctx context.Context, list memberList, self netip.AddrPort) {
	addrs, errs := g.resolveAll(ctx)
	addrs = g.missing(addrs, self)

	if len(addrs) == 0 && len(errs) == 0 {
		g.mu.Lock()
		g.join.Err = nil // the seeds that failed have made contact since, or are no longer listed
		g.mu.Unlock()

		return
	}

	reached := len(addrs) - len(g.contact(list, addrs, &errs))

	if foreign := g.table.takeForeign(); foreign != "" && !g.Joined() {
		reached = 0
		errs = append(errs, fmt.Errorf("%s: %w", foreign, segue.ErrWrongCluster))
	}

	if ctx.Err() != nil {
		return // shutdown interrupted the attempt
	}

	var err error
	if reached == 0 {
		slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })

		if len(errs) > maxReasons {
			errs = append(errs[:maxReasons:maxReasons], fmt.Errorf("and %d more", len(errs)-maxReasons))
		}

		err = errors.Join(errs...)
	}

	g.mu.Lock()
	g.join.Tries++
	g.join.LastTry, g.join.Err = time.Now(), err
	tries := g.join.Tries
	g.mu.Unlock()

	if err != nil {
		g.log.LogAttrs(ctx, g.levelOf(err), "failed to reach any seed; retrying",
			slog.Int("tries", tries), slog.Any("error", err))
	}
}

func (g *Gossip) looked() {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.join.Looked = true
}

// levelOf returns the log level for a failed attempt. It warns only if the reason has changed and no peer was met
// yet, since some addresses stay dead forever.
func (g *Gossip) levelOf(err error) slog.Level {
	g.mu.Lock()
	defer g.mu.Unlock()

	text := err.Error()
	if g.Joined() || text == g.warned {
		return slog.LevelDebug
	}

	g.warned = text

	return slog.LevelWarn
}

// resolveAll looks up the seeds and the known addresses, several at a time.
func (g *Gossip) resolveAll(ctx context.Context) ([]netip.AddrPort, []error) {
	names := g.cfg.Seeds
	if g.cfg.KnownAddrs != nil {
		known := g.cfg.KnownAddrs()
		names = append(slices.Clip(names), known[:min(len(known), maxKnown)]...)
	}

	var (
		wg    sync.WaitGroup
		slots = make(chan struct{}, concurrentContacts)
		found = make([][]netip.AddrPort, len(names))
		errs  = make([]error, len(names))
	)

	for i, name := range names {
		wg.Go(func() {
			slots <- struct{}{}

			found[i], errs[i] = g.resolve(ctx, name)
			if i < len(g.cfg.Seeds) {
				others := slices.DeleteFunc(slices.Clone(found[i]), func(a netip.AddrPort) bool { return a == g.sockets.addr })
				g.seeds.lookedUp(name, others, errs[i])
			}

			<-slots
		})
	}

	wg.Wait()

	var (
		addrs   []netip.AddrPort
		reasons []error
	)

	for i := range names {
		addrs = append(addrs, found[i]...)

		if errs[i] != nil {
			reasons = append(reasons, errs[i])
		}
	}

	return addrs, reasons
}

// missing returns up to maxContacts addresses that have no live member, chosen from addrs and the addresses of
// failed members.
func (g *Gossip) missing(addrs []netip.AddrPort, self netip.AddrPort) []netip.AddrPort {
	skip := map[netip.AddrPort]bool{self: true, g.sockets.addr: true}

	for _, m := range g.Members() {
		switch m.Status {
		case StatusAlive, StatusSuspect, StatusLeaving:
			skip[m.GossipAddr] = true
		case StatusFailed:
			addrs = append(addrs, m.GossipAddr)
		case StatusLeft:
		}
	}

	var picked []netip.AddrPort

	for _, i := range rand.Perm(len(addrs)) {
		if a := addrs[i]; !skip[a] {
			skip[a] = true
			picked = append(picked, a)
		}
	}

	g.seeds.prioritize(picked)

	return picked[:min(len(picked), maxContacts)]
}

// contact exchanges the state with the nodes at addrs. It returns the
// addresses that could not be reached, and adds the reasons to errs.
func (g *Gossip) contact(list memberList, addrs []netip.AddrPort, errs *[]error) (failed []netip.AddrPort) {
	var (
		wg      sync.WaitGroup
		slots   = make(chan struct{}, concurrentContacts)
		results = make([]error, len(addrs))
	)

	for i, addr := range addrs {
		wg.Go(func() {
			slots <- struct{}{}

			if _, err := list.Join([]string{addr.String()}); err != nil {
				results[i] = explain(addr, err)
			}

			g.seeds.contacted(addr, results[i])

			<-slots
		})
	}

	wg.Wait()

	for i, err := range results {
		if err != nil {
			failed = append(failed, addrs[i])
			*errs = append(*errs, g.advise(err))
		}
	}

	return failed
}

// advise adds this node's key ID to a cookie mismatch, so that an operator can compare it between nodes.
func (g *Gossip) advise(err error) error {
	id := *g.keyID.Load()
	if id == "" || !errors.Is(err, ErrCookieMismatch) {
		return err
	}

	return fmt.Errorf("%w; this node's cookie derives key %s; use the same cookie on both nodes", err, id)
}

// explain translates an error of memberlist's Join for operators. The matched texts are not part of its API, so
// tests provoke each of them.
func explain(addr netip.AddrPort, err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		err = inner // Join had one address, so it wraps one error
	}

	text := strings.TrimPrefix(err.Error(), "failed to join "+addr.String()+": ")

	switch {
	case strings.Contains(text, "no installed keys could decrypt"):
		return fmt.Errorf("%w: %s has a different cookie", ErrCookieMismatch, addr)
	case strings.Contains(text, "is not encrypted"):
		return fmt.Errorf("%s responded without encryption: %w", addr, errUnencrypted)
	case strings.HasSuffix(text, "EOF"), strings.Contains(text, "connection reset"), strings.Contains(text, "broken pipe"):
		return fmt.Errorf("%s closed the connection: %w", addr, ErrHungUp)
	}

	return fmt.Errorf("%s: %s", addr, text)
}
