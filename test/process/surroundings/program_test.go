//go:build e2e

package surroundings_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

// Variables that change the program.
const (
	embedded = "EMBEDDED=1" // it uses its own logger and signal handling, and no loaded settings
	withMain = "MAIN=1"     // it is node.Main
	resolver = "RESOLVER="  // the UDP address of its DNS server
)

func TestMain(m *testing.M) { fleettest.Main(m, program) }

type counter struct{ N int64 }

type none struct{}

func program() error {
	if os.Getenv("MAIN") != "" {
		node.Main(node.Service{App: "shop", Release: "1.0.0"})

		return nil
	}

	if addr := os.Getenv("RESOLVER"); addr != "" {
		net.DefaultResolver.PreferGo = true
		net.DefaultResolver.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "udp", addr)
		}
	}

	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	signals := node.Signals

	if os.Getenv("EMBEDDED") != "" {
		cfg = node.Config{
			CookieFile: cfg.CookieFile, Bind: cfg.Bind, Data: cfg.Data, Ops: cfg.Ops, Gateway: cfg.Gateway, Join: cfg.Join,
			Volatile: true, Logger: slog.New(slog.NewJSONHandler(os.Stderr, nil)),
		}
		signals = func(ctx context.Context) (context.Context, context.CancelFunc) {
			return signal.NotifyContext(ctx, syscall.SIGTERM)
		}
	}

	ctx, stop := signals(context.Background())
	defer stop()

	cfg.App, cfg.Shards = "shop", 8
	cfg.Release, cfg.Kinds = cmp.Or(os.Getenv("RELEASE"), "1.0.0"), []node.Kind{counterKind(ctx)}

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	return n.Run(ctx)
}

func counterKind(ctx context.Context) node.Kind {
	on := func(name string, f func(*node.Turn, *counter) error) node.KindOption {
		return node.On(name, func(t *node.Turn, s *counter, _ none) (counter, error) {
			err := f(t, s)

			return *s, err
		})
	}

	return node.NewKind(schema.MustDefine[counter]("counter", 1),
		on("add", func(t *node.Turn, s *counter) error {
			s.N++
			t.Log().InfoContext(ctx, "added")

			return nil
		}),
		on("flood", func(t *node.Turn, _ *counter) error {
			for range 1000 {
				t.Log().InfoContext(ctx, "flood", "text", strings.Repeat("x", 4000))
			}

			return nil
		}),
		on("crash", func(t *node.Turn, _ *counter) error {
			t.Log().ErrorContext(ctx, "last words")

			return syscall.Kill(os.Getpid(), syscall.SIGKILL)
		}),
		on("close", func(*node.Turn, *counter) error {
			return errors.Join(os.Stdin.Close(), os.Stdout.Close(), os.Stderr.Close())
		}),
		on("leak", func(*node.Turn, *counter) error { return leakDescriptors(ctx) }),
	)
}

// leakDescriptors opens files up to the limit, and takes those that become free until ctx is done.
func leakDescriptors(ctx context.Context) error {
	const limit = 256

	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: limit}); err != nil {
		return err
	}

	exhaust := func() error {
		for i := 0; i < limit && ctx.Err() == nil; i++ {
			if _, err := syscall.Open(os.DevNull, syscall.O_RDONLY, 0); errors.Is(err, syscall.EMFILE) {
				return nil
			}
		}

		return errors.New("descriptors are left")
	}

	go func() {
		for clock.Pause(ctx, 50*time.Millisecond) {
			exhaust()
		}
	}()

	return exhaust()
}
