package takeover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// Limits.
const (
	// MaxSockets is the maximum number of listeners of a process.
	MaxSockets = 64
	// MaxNote is the maximum size of the text that [Config].Note returns, in bytes.
	MaxNote = 4 << 10
	// DefaultReadyTimeout is the default of [Config].ReadyTimeout.
	DefaultReadyTimeout = 5 * time.Minute
)

// Config configures how the processes of a service find each other.
type Config struct {
	// Path is the absolute path of the unix socket over which listeners are passed. Its
	// directory must exist and belong to the service. The file remains when the last process
	// exits, and the next one replaces it. Required.
	Path string

	// ReadyTimeout is how long a new process may take from [New] to [Sockets.Run]. Other
	// takeovers wait during that time. Default: [DefaultReadyTimeout].
	ReadyTimeout time.Duration

	// Note returns up to [MaxNote] bytes that a new process can read with [Sockets.Note]. It
	// is called on the goroutine of Run. Optional.
	Note func() string

	// Logger records takeovers. Nil discards the log.
	Logger *slog.Logger
}

// Validate reports all problems of c.
func (c Config) Validate() error {
	var errs []error

	if !filepath.IsAbs(c.Path) {
		errs = append(errs, fmt.Errorf("path %q must be absolute, such as /run/shop/takeover.sock", c.Path))
	}

	if len(c.Path) > maxPath {
		errs = append(errs, fmt.Errorf("path %q has %d bytes, but the limit for a unix socket is %d", c.Path, len(c.Path), maxPath))
	}

	if c.ReadyTimeout < 0 {
		errs = append(errs, fmt.Errorf("ready timeout %v is negative", c.ReadyTimeout))
	}

	return errors.Join(errs...)
}

// Sockets holds one process's references to the service's listening sockets. Its methods,
// except Run, StandAside and Close, may be called concurrently.
type Sockets struct {
	cfg     Config
	log     *slog.Logger
	control *net.UnixListener // the socket at cfg.Path; all processes share it, and only the newest accepts

	older *net.UnixConn // the connection to the process that passed the sockets, or nil
	note  string

	resumed time.Time // when StandAside last regained the turn

	mu        sync.Mutex // guards the fields below
	elders    []*os.File // connections to still older processes, which resume once all newer ones have closed them
	ready     bool       // Run was called, and any older process has stopped accepting
	newer     *net.UnixConn
	inherited []inherited // sockets that Listen has not claimed yet
	listeners []*listener
}

// inherited is a socket from the old process or from systemd.
type inherited struct {
	inner

	asked string // the address that the old process asked for; "" if it came from systemd
	index int    // position in the list of sockets that the old process sent, or -1
}

// New gets the sockets from the process that holds cfg.Path, or makes this process the first
// holder. If another takeover is in progress, it waits for up to a minute or until ctx is
// done. The old process is unaffected until [Sockets.Run].
func New(ctx context.Context, cfg Config) (*Sockets, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("takeover: config: %w", err)
	}

	if cfg.ReadyTimeout == 0 {
		cfg.ReadyTimeout = DefaultReadyTimeout
	}

	s := &Sockets{cfg: cfg, log: cfg.Logger}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}

	err := s.claim(ctx)
	if err == nil {
		err = s.activate()
	}

	if err != nil {
		return nil, fmt.Errorf("takeover: %w", errors.Join(err, s.Close()))
	}

	return s, nil
}

// Note returns the text from the old process's [Config].Note, or "" if there was none.
func (s *Sockets) Note() string { return s.note }

// Older reports whether an older process is running.
func (s *Sockets) Older() bool { return len(s.living()) > 0 }

// Accepts reports whether this process accepts connections: Run was called, and no newer
// process has taken over.
func (s *Sockets) Accepts() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.ready && s.newer == nil
}

// Replaced reports whether a newer process has taken over and is still running.
func (s *Sockets) Replaced() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.newer != nil
}

// Listen returns the socket for addr that was inherited from the old process or systemd, or
// else binds a new one. The network is tcp, tcp4, tcp6 or unix. A socket from the old process
// yields no connections until [Sockets.Run].
func (s *Sockets) Listen(ctx context.Context, network, addr string) (net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.listeners = slices.DeleteFunc(s.listeners, (*listener).isClosed)
	if len(s.listeners) == MaxSockets {
		return nil, fmt.Errorf("takeover: more than %d sockets", MaxSockets)
	}

	for i, in := range s.inherited {
		if in.asked == network+" "+addr || listensOn(in.Addr(), network, addr) {
			s.inherited = append(s.inherited[:i:i], s.inherited[i+1:]...)

			return s.add(newListener(in, network+" "+addr)), nil
		}
	}

	ln, err := bind(ctx, network, addr)
	if err != nil {
		return nil, fmt.Errorf("takeover: %w", err)
	}

	return s.add(newListener(inherited{inner: ln, index: -1}, network+" "+addr)), nil
}

func (s *Sockets) add(l *listener) *listener {
	s.listeners = append(s.listeners, l)

	return l
}

// Run declares this process ready: its listeners start yielding connections, and those of the
// old process stop. It returns nil when a newer process is ready or ctx is done; use
// [context.Context.Err] to tell which.
//
// A process that keeps running after it was replaced may call Run again. It then waits until
// all newer processes have exited or canceled their contexts, and reclaims the sockets.
func (s *Sockets) Run(ctx context.Context) error {
	if !s.standBy(ctx) {
		return nil
	}

	if err := s.announceReady(ctx); err != nil {
		return fmt.Errorf("takeover: %w", err)
	}

	s.mu.Lock()
	s.ready = true

	for _, l := range s.listeners {
		l.resume()
	}

	_ = closeAll(s.inherited) // Listen never claimed these
	s.inherited = nil
	s.mu.Unlock()

	err := s.serve(ctx)
	if ctx.Err() != nil {
		s.giveBack(ctx)
	}

	return err
}

// Close withdraws this process, so that older ones can reclaim the sockets. It does not close
// the listeners. Exiting has the same effect.
func (s *Sockets) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	errs := []error{closeAll(s.inherited), s.forgetOlder()}
	s.inherited = nil

	if s.control != nil {
		errs = append(errs, s.control.Close())
	}

	if s.newer != nil {
		errs = append(errs, s.newer.Close())
	}

	return errors.Join(errs...)
}
