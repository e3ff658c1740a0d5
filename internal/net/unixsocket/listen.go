package unixsocket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"
)

// staleTimeout bounds the dial that tests whether an existing socket has a listener.
const staleTimeout = time.Second

// Listen binds path with the given mode. It replaces a socket that a crash left behind. It fails if the socket has
// a listener, or if the file is not a socket.
func Listen(ctx context.Context, path string, mode fs.FileMode) (*net.UnixListener, error) {
	if err := removeStale(ctx, path); err != nil {
		return nil, err
	}

	ln, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}

	if err := os.Chmod(path, mode); err != nil {
		return nil, errors.Join(fmt.Errorf("listen: %w", err), ln.Close())
	}

	return ln, nil
}

// removeStale removes the socket at path if it has no listener.
func removeStale(ctx context.Context, path string) error {
	info, err := os.Lstat(path)

	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("listen: %w", err)
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("listen on %s: the path exists and is not a socket; choose another path or remove it", path)
	}

	conn, err := (&net.Dialer{Timeout: staleTimeout}).DialContext(ctx, "unix", path)
	if err == nil {
		_ = conn.Close()

		return fmt.Errorf("listen on %s: another program is listening on it: %w", path, syscall.EADDRINUSE)
	}

	if !errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("listen on %s: cannot tell whether the existing socket is in use: %w", path, err)
	}

	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("listen: %w", err)
	}

	return nil
}
