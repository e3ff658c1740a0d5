package httpapi

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/membudget"
)

// Limits of requests.
const (
	// MaxRequestID is the longest request id, in bytes.
	MaxRequestID = 128
	// MaxAdminBody is the largest body of a request to [Admin], in bytes.
	MaxAdminBody = 64 << 10
	// MaxCallTimeout is the longest that a call may ask to wait.
	MaxCallTimeout = 60 * time.Second
)

// Defaults of [Options].
const (
	DefaultCallTimeout  = 30 * time.Second
	DefaultAdminTimeout = 15 * time.Second
	DefaultMaxBody      = 1 << 20
	DefaultMaxInFlight  = 1024
)

// Options configures [Admin] and [Gateway]. The zero value is valid.
type Options struct {
	// Token is the required bearer token, "" for none. A listener that other hosts can
	// reach needs one.
	Token string

	// AnyUser lets a listener on loopback without a token serve all users of the machine.
	AnyUser bool

	// Limited lists further tokens, with fewer rights. They are ignored unless Token is set.
	Limited []LimitedToken

	// Announce records a change request to [Admin] as a cluster event. If it is nil, the request is only logged.
	Announce func(ctx context.Context, operation, text string) error

	// Version identifies the node and its release.
	Version admin.Version

	// Pages maps exact paths to the pages that [Admin] serves to browsers, with GET and HEAD only. A browser sends
	// the token as the HTTP Basic password, with any user name. That grants access only to the pages and events.
	Pages map[string]http.Handler

	// Backups serves the backup and restore paths of [Admin]. If it is nil, they answer as unknown paths.
	Backups Backups
	// Archive serves the paths of the backups that the cluster keeps. If it is nil, they answer as unknown paths.
	Archive Archive

	// Copies serves the paths of retained copies in [Admin]. If it is nil, they answer as unknown paths.
	Copies Copies

	// Timeout limits the work for one request: a change in [Admin], a call in
	// [Gateway] that names no Segue-Timeout. Default [DefaultAdminTimeout] and
	// [DefaultCallTimeout]; a gateway's is at most [MaxCallTimeout].
	Timeout time.Duration

	// MaxBody is the largest body of a call, in bytes. Default
	// [DefaultMaxBody].
	MaxBody int64

	// RemoteOwner returns the node that serves a process, or zero if that is this node or unknown. The gateway uses it
	// to keep calls to an unresponsive node from taking all slots. Optional.
	RemoteOwner func(segue.Address) segue.NodeID

	// Detour returns the way to another release that should serve an authenticated request to [Gateway], or nil. Optional.
	Detour func(r *http.Request, need Need) Pass

	// Memory is the memory budget that all requests in flight share. If it is nil, only the size of each request
	// is limited.
	Memory *membudget.Pool
	// AdmitFollower returns why [Gateway] must refuse a further watcher or follower. It may be nil.
	AdmitFollower func() error
	// CountFollowers is called with each change in the number of watchers and followers. It may be nil.
	CountFollowers func(delta float64)

	// Origins lists the origins whose pages may use [Gateway]; see [ParseOrigin].
	Origins []string

	// Methods are listed in the OpenAPI description of [Gateway].
	Methods []Method

	// Streams serves event streams, and StreamTypes lists them in the OpenAPI description of [Gateway].
	Streams     Streams
	StreamTypes []Stream

	// MaxInFlight is the number of requests that are worked on at once; more are
	// refused and may be sent again. Default [DefaultMaxInFlight].
	MaxInFlight int

	// Closing is closed when the listener is about to close, which ends streaming responses. If it is nil, they
	// end with their contexts.
	Closing <-chan struct{}

	// Logger receives internal errors. Nil discards them.
	Logger *slog.Logger
}

// withDefaults replaces zero and negative options with their defaults.
func (o Options) withDefaults(timeout time.Duration) Options {
	if o.Timeout <= 0 {
		o.Timeout = timeout
	}

	if o.MaxBody <= 0 {
		o.MaxBody = DefaultMaxBody
	}

	if o.MaxInFlight <= 0 {
		o.MaxInFlight = DefaultMaxInFlight
	}

	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}

	return o
}
