package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// StandAside gives this process's turn to those that wait in [New], and waits until it is this one's turn again or ctx is done. It
// returns at once if none waits. A process that keeps running although it does not expect to become ready calls it repeatedly,
// because it would otherwise block all other takeovers for [Config].ReadyTimeout.
//
// Call it only before [Sockets.Run]. After an error, or if ctx is done, only Close may follow.
func (s *Sockets) StandAside(ctx context.Context) error {
	if !s.Older() || !hasCaller(s.control) {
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
	s.elders = next.elders
}
