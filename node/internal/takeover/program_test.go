package takeover_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node/internal/takeover"
)

// The test binary is also the service whose releases replace each other.
const (
	asRelease = "TAKEOVER_RELEASE" // the body of its responses
	withPath  = "TAKEOVER_PATH"
	withAddr  = "TAKEOVER_ADDR"
	behave    = "TAKEOVER_BEHAVE"
)

// Ways to behave.
const (
	crashing = "crash" // ends between New and Run
	standing = "stand" // stays when it was replaced
	slow     = "slow"  // is ready when it gets SIGUSR1
)

func TestMain(m *testing.M) { fleettest.Main(m, serve) }

// serve is a service as the documentation of the package shows it.
func serve() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	if os.Getenv("LISTEN_FDS") != "" { // only the process itself knows its id
		os.Setenv("LISTEN_PID", strconv.Itoa(os.Getpid()))
	}

	sockets, err := takeover.New(ctx, takeover.Config{
		Path: os.Getenv(withPath), Note: func() string { return "from " + os.Getenv(asRelease) },
		Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)).With("release", os.Getenv(asRelease)),
	})
	if err != nil {
		return err
	}

	ln, err := sockets.Listen(ctx, "tcp", os.Getenv(withAddr))
	if err != nil {
		return err
	}

	if os.Getenv(behave) == crashing {
		os.Exit(3)
	}

	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, os.Getenv(asRelease))
	})}
	shutdown := takeover.Graceful(server)
	served := make(chan error, 1)

	go func() { served <- server.Serve(ln) }()

	told := make(chan os.Signal, 1)
	signal.Notify(told, syscall.SIGUSR1)

	fmt.Println(ln.Addr())

	if os.Getenv(behave) == slow {
		<-told
	}

	err = sockets.Run(ctx)
	for os.Getenv(behave) == standing && err == nil && ctx.Err() == nil {
		err = sockets.Run(ctx)
	}

	ending, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	err = errors.Join(err, shutdown(ending))
	if s := <-served; !errors.Is(s, http.ErrServerClosed) {
		err = errors.Join(err, s)
	}

	return err
}

// A program is a running release.
type program struct {
	*fleet.Process

	t *testing.T
}

// start starts a release, which listens on a free port. It is killed when the
// test ends.
func start(t *testing.T, path, release, how string) *program {
	t.Helper()

	return startWith(t, path, release, how, "127.0.0.1:0")
}

// startWith starts a release with an address, and with sockets as systemd would
// pass them.
func startWith(t *testing.T, path, release, how, addr string, sockets ...*os.File) *program {
	t.Helper()

	c := fleettest.Self([]string{asRelease + "=" + release, withPath + "=" + path, behave + "=" + how, withAddr + "=" + addr})
	c.Pipes, c.Files = true, sockets

	if len(sockets) > 0 {
		c.Env = append(c.Env, "LISTEN_FDS="+strconv.Itoa(len(sockets)))
	}

	return &program{fleettest.New(t).Start(release, c), t}
}

// end waits until the program has ended by itself.
func (p *program) end(want int) {
	p.t.Helper()
	fleettest.Must(p.t, p.Wait(fleettest.Context(p.t, time.Minute), want))
}

// address waits until the program listens.
func (p *program) address() (addr string) {
	p.t.Helper()
	fleettest.Must(p.t, p.Stdout.SetReadDeadline(time.Now().Add(time.Minute)))

	_, err := fmt.Fscanln(p.Stdout, &addr)
	fleettest.Must(p.t, err)

	return addr
}

func (p *program) signal(s os.Signal) {
	p.t.Helper()
	fleettest.Must(p.t, p.Signal(s))
}

func socketPath(t *testing.T) string {
	t.Helper()

	return filepath.Join(t.TempDir(), "sock")
}

// ask makes a connection of its own for one request, and returns the release
// that answered.
func ask(ctx context.Context, addr string) (string, error) {
	return askBy(ctx, &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, addr)
}

func askBy(ctx context.Context, client *http.Client, addr string) (string, error) {
	r, err := fleet.Post(ctx, client, "http://"+addr, "")

	return string(r.Body), err
}

// until asks until the given release answers.
func until(t *testing.T, addr, release string) {
	t.Helper()

	ctx := fleettest.Context(t, time.Minute)

	for {
		got, err := ask(ctx, addr)
		if err != nil {
			t.Fatalf("waiting for %s at %s: %v", release, addr, err)
		}

		if got == release {
			return
		}
	}
}
