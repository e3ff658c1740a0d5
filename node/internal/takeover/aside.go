package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// minTurn is how long a process keeps the turn that it has waited for again. Two processes that stand aside alternate at that rate.
const minTurn = 5 * time.Second

// StandAside gives this process's turn to those that wait in [New], and waits until it is this one's turn again or ctx is done. If
// the old process has exited, it lets a still older one reclaim the sockets. Otherwise it returns at once.
//
// A process that keeps running although it does not expect to become ready should call it several times a second. It would otherwise
// block all other takeovers for [Config].ReadyTimeout.
//
// Call it only before [Sockets.Run]. After an error, or if ctx is done, only Close may follow.
func (s *Sockets) StandAside(ctx context.Context) error {
	if !s.Older() {
		return nil
	}

	if inTheWay := ended(s.older) || (time.Since(s.resumed) >= minTurn && hasCaller(s.control)); !inTheWay {
		return nil
	}

	// The control socket is closed too, so that a connection to it fails once no process is left to accept.
	s.mu.Lock()
	err := errors.Join(s.forgetOlder(), s.control.Close())
	s.older, s.control = nil, nil
	s.mu.Unlock()

	next := &Sockets{cfg: s.cfg, log: s.log}
	if err == nil {
		s.log.InfoContext(ctx, "letting another process take over first")
		err = next.awaitTurn(ctx)
	}

	if err != nil {
		return fmt.Errorf("takeover: %w", errors.Join(err, next.Close()))
	}

	s.resumeWith(next)

	return nil
}

// resumeWith continues this process's takeover with the connections of next. The listeners keep their descriptors, and only learn
// their positions in the new offer.
func (s *Sockets) resumeWith(next *Sockets) {
	s.mu.Lock()
	defer s.mu.Unlock()

	position := func(ln inner) int {
		i := slices.IndexFunc(next.inherited, func(in inherited) bool { return in.Addr().String() == ln.Addr().String() })
		if i < 0 {
			return -1
		}

		return next.inherited[i].index
	}

	for _, l := range s.listeners {
		l.index = position(l)
	}

	for i := range s.inherited {
		s.inherited[i].index = position(s.inherited[i])
	}

	_ = closeAll(next.inherited) // duplicates, or sockets that this process does not use
	s.control, s.older = next.control, next.older
	s.elders, s.resumed = next.elders, time.Now()
}
