package transport

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// rawPair returns the ends of a loopback connection; the first is wrapped by [withRawIO].
func rawPair(t *testing.T) (net.Conn, *net.TCPConn) {
	t.Helper()

	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	near, err := system{}.Dial(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = near.Close() })

	far, err := l.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = far.Close() })

	return withRawIO(near), far
}

func TestRawIOCarriesMoreThanTheSocketHolds(t *testing.T) {
	t.Parallel()

	near, far := rawPair(t)
	sent := make([]byte, 16<<20)
	rand.Read(sent)

	go func() {
		_, _ = io.CopyN(far, far, int64(len(sent)))
		_ = far.CloseWrite()
	}()

	written := make(chan error, 1)

	go func() {
		_, err := near.Write(sent)
		written <- err
	}()

	got, err := io.ReadAll(near)
	err = errors.Join(err, <-written)
	if err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes came back, %v", len(got), len(sent), err)
	}
}

func TestRawIOFailsAsPackageNet(t *testing.T) {
	t.Parallel()

	for want, cause := range map[error]func(near net.Conn, far *net.TCPConn) error{
		os.ErrDeadlineExceeded: func(near net.Conn, _ *net.TCPConn) error { return near.SetDeadline(time.Now().Add(time.Millisecond)) },
		net.ErrClosed:          func(near net.Conn, _ *net.TCPConn) error { return near.Close() },
		syscall.ECONNRESET:     func(_ net.Conn, far *net.TCPConn) error { return errors.Join(far.SetLinger(0), far.Close()) },
	} {
		near, far := rawPair(t)
		if err := cause(near, far); err != nil {
			t.Fatal(err)
		}

		_, err := near.Read(make([]byte, 1))
		if failed, ok := errors.AsType[*net.OpError](err); !ok || failed.Op != "read" || !errors.Is(err, want) {
			t.Errorf("Read() = %v, want a read error that matches %v", err, want)
		}

		if n, err := near.Write([]byte{1}); n != 0 || err == nil {
			t.Errorf("after %v, Write() = %d, %v; want an error", want, n, err)
		}
	}
}
