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
)

const redialEvery = 500 * time.Millisecond

// A destination is a peer in one role.
type destination struct {
	peer Peer
	back bool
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
					s.links = slices.DeleteFunc(s.links, func(l *link) bool { return l.peer == d.peer })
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
		l, err := newLink(wanted, d.peer, s.cfg.Dial)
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
func (s *Splitter) use(ctx context.Context, l *link, back bool) error {
	defer s.update(ctx, func() {
		s.links = slices.DeleteFunc(s.links, func(other *link) bool { return other == l })
	})

	return l.offer(ctx, back, func() {
		s.update(ctx, func() {
			if ctx.Err() == nil {
				s.links = append(s.links, l)
				slices.SortFunc(s.links, func(a, b *link) int { return cmp.Compare(a.peer.Inc, b.peer.Inc) })
			}
		})
	})
}

// closeWhenIdle closes a link that is out of use once its requests have ended, or ctx is done.
func (l *link) closeWhenIdle(ctx context.Context) {
	defer l.conn.Close()

	stop := context.AfterFunc(ctx, func() { _ = l.conn.Close() })
	defer stop()

	l.requests.Wait()
}
