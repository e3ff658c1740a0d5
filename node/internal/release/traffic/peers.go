package traffic

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/release/traffic/h2link"
	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
)

const redialEvery = 500 * time.Millisecond

// A destination is a peer in one role.
type destination struct {
	peer Peer
	back bool
}

// A sender is a [link.Sender] or an [h2link.Sender].
type sender interface {
	Offer(ctx context.Context, back bool, accepted func(link.Terms)) error
	Pass(w http.ResponseWriter, r *http.Request, c link.Cohort) (sent bool, err error)
	Close()
}

// outbound is the sending end of a link.
type outbound struct {
	sender

	peer     Peer
	requests sync.WaitGroup // client requests in flight
}

func (s *Splitter) dial(ctx context.Context, peer Peer) (*outbound, error) {
	conn, err := s.cfg.Dial(ctx, peer.Node)
	if err != nil {
		return nil, err
	}

	if speaksLink(conn) {
		return &outbound{sender: link.NewSender(conn, &s.budget), peer: peer}, nil
	}

	older, err := h2link.NewSender(ctx, conn, s.cfg.Log)
	if err != nil {
		return nil, err
	}

	return &outbound{sender: older, peer: peer}, nil
}

// Run follows the split, and keeps a link to each of its peers. When ctx is done, it aborts the passed requests.
func (s *Splitter) Run(ctx context.Context) {
	var links sync.WaitGroup
	defer links.Wait()

	retire := map[destination]context.CancelFunc{}

	for ctx.Err() == nil {
		split, changed := s.cfg.Split()

		s.update(ctx, func() {
			s.split = split

			for d, cancel := range retire {
				if d.back != split.Back || !slices.Contains(split.Peers, d.peer) {
					cancel()
					delete(retire, d)
					s.links = slices.DeleteFunc(s.links, func(l *outbound) bool { return l.peer == d.peer })
				}
			}
		})

		for _, peer := range split.Peers {
			if d := (destination{peer, split.Back}); retire[d] == nil {
				wanted, cancel := context.WithCancel(ctx)
				retire[d] = cancel

				links.Go(func() { s.connect(ctx, wanted, d) })
			}
		}

		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// connect keeps a link in use until wanted is done. Its requests may go on until ctx is done.
func (s *Splitter) connect(ctx, wanted context.Context, d destination) {
	for wanted.Err() == nil {
		l, err := s.dial(wanted, d.peer)
		if err == nil {
			err = s.use(wanted, l, d.back)

			go l.closeWhenIdle(ctx)
		}

		if errors.Is(err, segue.ErrUnsupported) {
			s.cfg.Log.InfoContext(ctx, "node takes no clients from another release", "peer", d.peer.Name, "reason", err)

			return
		}

		s.cfg.Log.DebugContext(ctx, "no link for passing clients", "peer", d.peer.Name, "err", err)
		clock.Pause(wanted, redialEvery)
	}
}

// use routes requests to a link for as long as its peer accepts them.
func (s *Splitter) use(ctx context.Context, l *outbound, back bool) error {
	defer s.update(ctx, func() {
		s.links = slices.DeleteFunc(s.links, func(other *outbound) bool { return other == l })
	})

	return l.Offer(ctx, back, func(link.Terms) {
		s.update(ctx, func() {
			if ctx.Err() == nil {
				s.links = append(s.links, l)
				slices.SortFunc(s.links, func(a, b *outbound) int { return cmp.Compare(a.peer.Inc, b.peer.Inc) })
			}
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
