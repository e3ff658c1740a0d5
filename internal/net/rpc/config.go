package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/wire"
)

// Defaults of [Config].
const (
	DefaultMaxServing   = 4096
	DefaultMaxQueued    = 1 << 20
	DefaultMaxReplies   = 64 << 20
	DefaultWriteTimeout = 30 * time.Second
	DefaultFlushTimeout = time.Second
)

// A Handler serves one request from the peer. It is called sequentially on the goroutine that reads the
// connection, and must not block. The body is valid until it returns, and ctx until the connection ends.
//
// The function reply answers the request with a frame of type REPLY, REDIRECT or ANSWER. It may be called at any
// time from any goroutine, does not block, and copies body. It does nothing after its first call, after the
// connection has ended, or if the request asks for no reply. Every request must eventually get a reply; until then
// it counts toward Config.MaxServing.
type Handler func(ctx context.Context, t wire.FrameType, body []byte, reply func(rt wire.FrameType, body []byte))

// Config holds the parameters of a [Conn]. The zero value of a field selects
// the default named in its comment.
type Config struct {
	// Handler serves the peer's requests. Default: they are refused.
	Handler Handler

	// MaxServing limits the peer's unanswered requests. At the limit, reading stops. Default [DefaultMaxServing].
	MaxServing int

	// MaxQueued is the size of the send queue, in bytes, above which outgoing requests block and incoming requests
	// are not read. A single frame may be larger. Default [DefaultMaxQueued].
	MaxQueued int

	// MaxReplies is the size of the send queue, in bytes, above which a further reply closes the connection,
	// because the peer is not reading. Default [DefaultMaxReplies].
	MaxReplies int

	// WriteTimeout bounds one write, and so how long this end tolerates backpressure before it closes the
	// connection. Default [DefaultWriteTimeout].
	WriteTimeout time.Duration

	// FlushTimeout bounds the final write of the send queue when the connection is stopped. Default
	// [DefaultFlushTimeout].
	FlushTimeout time.Duration

	// Memory counts large replies until they are written. Default: they are not counted.
	Memory *membudget.Pool

	// Logger receives a record when a connection fails. Default: discard.
	Logger *slog.Logger
}

// Validate reports every problem of c at once.
func (c Config) Validate() error {
	var errs []error

	negative := func(name string, value int64) {
		if value < 0 {
			errs = append(errs, fmt.Errorf("%s %d is negative", name, value))
		}
	}

	negative("max serving", int64(c.MaxServing))
	negative("max queued", int64(c.MaxQueued))
	negative("max replies", int64(c.MaxReplies))
	negative("write timeout", int64(c.WriteTimeout))
	negative("flush timeout", int64(c.FlushTimeout))

	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	c.MaxServing = or(c.MaxServing, DefaultMaxServing)
	c.MaxQueued = or(c.MaxQueued, DefaultMaxQueued)
	c.MaxReplies = or(c.MaxReplies, max(DefaultMaxReplies, c.MaxQueued))
	c.WriteTimeout = or(c.WriteTimeout, DefaultWriteTimeout)
	c.FlushTimeout = or(c.FlushTimeout, DefaultFlushTimeout)

	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}

	return c
}

// or returns v, or the default if v is zero.
func or[T comparable](v, def T) T {
	var zero T
	if v == zero {
		return def
	}

	return v
}
