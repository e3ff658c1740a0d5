package follow

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
)

// Service runs the feeds of a node. A feed fetches the events of one [Topic] for all its local followers.
type Service struct {
	Names   kind.Names
	Router  *router.Router
	Watches *watch.Service
	Memory  *memlimit.Governor
	Log     *slog.Logger

	memberships     singleflight.Group
	membershipReads atomic.Uint64 // number of membership reads that have begun

	mu    sync.Mutex // guards the field below
	feeds map[Topic]*feed
}

// A Topic is a stream of one process in one format. Its address has the kind's own name, never an alias.
type Topic struct {
	Addr   segue.Address
	Stream string
	Format Format
	Typed  bool // items have decoded events even if the format is JSON

	anchored bool // see [eventlog.Position.Anchored]
}

// definition returns nil if this release lacks the stream, as a keeper does.
func (s *Service) definition(t Topic) *kind.Stream { return s.Names[t.Addr.Kind].Stream(t.Stream) }

// Check refuses a topic that this release defines but cannot serve.
func (s *Service) Check(t Topic) error {
	def := s.definition(t)
	if def == nil {
		return nil
	}

	if def.Internal && t.Format.Public {
		return kind.UnknownStream(t.Addr.Kind, t.Stream)
	}

	_, err := t.Format.versionOf(def)

	return err
}

// join returns the feed of a topic, which runs until its last follower leaves.
func (s *Service) join(t Topic) *feed {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.feeds == nil {
		s.feeds = map[Topic]*feed{}
	}

	f := s.feeds[t]
	if f == nil {
		f = newFeed(s, t)
		s.feeds[t] = f

		go s.Watches.Repeat(f.ctx, t.Addr, f)
	}

	f.followers++

	return f
}

func (s *Service) leave(f *feed) {
	s.mu.Lock()
	defer s.mu.Unlock()

	f.followers--
	if f.followers == 0 {
		f.stop()
		delete(s.feeds, f.topic)
	}
}

// ask runs one of the built-in turns of [Register] at the owner of a topic's process, and decodes the reply.
func ask[R, Q any](
	ctx context.Context, s *Service, call watch.Caller, t Topic, message string, request *Q, query *router.Request,
) (*R, error) {
	body, err := wire.Marshal(request)
	if err != nil {
		return nil, codec.BadRequest(err)
	}

	q := s.Router.Acquire()
	defer s.Router.Release(q)

	q.Addr, q.Query = t.Addr, query
	q.Stream = t.Addr.Kind + "." + t.Stream
	s.Names[t.Addr.Kind].NoteRead(q.Stream, time.Now())

	if query != nil {
		q.Callers = query.Callers
	}

	q.ReadOnly, q.Body = true, handoff.Body{Name: message, Codec: handoff.CodecMsgpack, Bytes: body}

	if message == answerMessage {
		q.Memory = membudget.Of(ctx)
	}

	err = call(ctx, q)
	if err != nil {
		unknown := errors.Is(err, segue.ErrUnknownMessage) || errors.Is(err, segue.ErrUnknownKind)
		if unknown && message == pageMessage && s.definition(t) != nil {
			err = fmt.Errorf("%s: the owner's release does not serve stream %q: %w", t.Addr, t.Stream, segue.ErrNotYetServed)
		}

		return nil, err
	}

	reply := new(R)

	err = wire.UnmarshalOpen(q.Outcome.Reply.Body.Bytes, reply, codec.Limits())
	if err != nil {
		return nil, fmt.Errorf("stream %q of %s: decode the owner's reply: %w", t.Stream, t.Addr, err)
	}

	return reply, nil
}
