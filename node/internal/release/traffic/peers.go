package traffic

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
)

const (
	redialEvery = 500 * time.Millisecond
	pollEvery   = 100 * time.Millisecond // between two readings of the split while the node is joining, or clients linger
	maxLinger   = 3 * time.Second        // see [Split].Lingers
)

// An offer asks a peer to take requests in one role.
type offer struct {
	peer Peer
	back bool // the peer does not run the target of a rollout
}

func (s *Split) offerTo(peer Peer) offer { return offer{peer, peer.Release != s.To} }

// outbound is the sending end of a link.
type outbound struct {
	*link.Sender

	peer     Peer
	terms    link.Terms
	refusal  sync.Once      // logs the first client that is not admitted
	requests sync.WaitGroup // client requests in flight
}

// Run follows the split, and keeps a link to each of its peers. When ctx is done, it aborts the passed requests.
func (s *Splitter) Run(ctx context.Context) {
	var links sync.WaitGroup
	defer links.Wait()

	retire := map[offer]context.CancelFunc{}

	var lingering time.Time

	for accepted := s.cfg.Accepted; ctx.Err() == nil; {
		split, changed := s.cfg.Split()

		lingering = split.limitLinger(lingering)

		s.update(ctx, func() {
			s.split = split

			for o, cancel := range retire {
				if o != split.offerTo(o.peer) || !slices.Contains(split.Peers, o.peer) {
					cancel()
					delete(retire, o)
					s.forget(o.peer)
				}
			}
		})

		for _, peer := range split.Peers {
			if o := split.offerTo(peer); retire[o] == nil {
				wanted, cancel := context.WithCancel(ctx)
				retire[o] = cancel

				links.Go(func() { s.connect(ctx, wanted, o) })
			}
		}

		var poll <-chan time.Time
		if split.Joining || split.Lingers {
			poll = time.After(pollEvery)
		}

		select {
		case <-changed:
		case <-poll:
		case <-accepted:
			accepted = nil
		case <-ctx.Done():
		}
	}
}

// limitLinger moves the clients that have waited for [maxLinger]. It takes and returns when they began to wait, or zero.
func (s *Split) limitLinger(since time.Time) time.Time {
	switch {
	case !s.Lingers:
		return time.Time{}
	case since.IsZero():
		return time.Now()
	case time.Since(since) >= maxLinger:
		s.Percent, s.Lingers = s.Final, false
	}

	return since
}

// forget drops what is known of a peer. The caller holds s.mu.
func (s *Splitter) forget(peer Peer) {
	delete(s.declined, peer)
	s.links[peer.Release] = slices.DeleteFunc(s.links[peer.Release], func(l *outbound) bool { return l.peer == peer })

	if !slices.ContainsFunc(s.split.Peers, func(p Peer) bool { return p.Release == peer.Release }) {
		delete(s.links, peer.Release)
		delete(s.localPaths, peer.Release)
	}
}

// remove stops the use of a link. The caller holds s.mu.
func (s *Splitter) remove(l *outbound) {
	if links, ok := s.links[l.peer.Release]; ok {
		s.links[l.peer.Release] = slices.DeleteFunc(links, func(other *outbound) bool { return other == l })
	}
}

// connect keeps a link in use until wanted is done. Its requests may go on until ctx is done.
func (s *Splitter) connect(ctx, wanted context.Context, o offer) {
	for wanted.Err() == nil {
		conn, err := s.cfg.Dial(wanted, o.peer.Node)
		if err == nil {
			l := &outbound{Sender: link.NewSender(conn, &s.budget), peer: o.peer}
			err = s.use(wanted, l, o.back)

			go l.closeWhenIdle(ctx)
		}

		if errors.Is(err, segue.ErrUnsupported) {
			s.cfg.Log.InfoContext(ctx, "node takes no clients from another release", "peer", o.peer.Name, "reason", err)
			s.update(ctx, func() {
				if wanted.Err() == nil {
					s.declined[o.peer] = true
				}
			})

			return
		}

		s.cfg.Log.DebugContext(ctx, "no link for passing clients", "peer", o.peer.Name, "err", err)
		clock.Pause(wanted, redialEvery)
	}
}

// use routes requests to a link for as long as its peer accepts them.
func (s *Splitter) use(ctx context.Context, l *outbound, back bool) error {
	defer s.update(ctx, func() { s.remove(l) })

	return l.Offer(ctx, back, func(terms link.Terms) {
		s.update(ctx, func() {
			if ctx.Err() != nil {
				return
			}

			release := l.peer.Release
			l.terms = terms
			s.links[release] = append(s.links[release], l)
			slices.SortFunc(s.links[release], func(a, b *outbound) int { return cmp.Compare(a.peer.Inc, b.peer.Inc) })
			s.localPaths[release] = terms.LocalPaths
		})
	})
}

// closeWhenIdle closes a link that is out of use once its requests have ended, or ctx is done.
func (l *outbound) closeWhenIdle(ctx context.Context) {
	defer l.Close()

	stop := context.AfterFunc(ctx, l.Close)
	defer stop()

	l.requests.Wait()
}
