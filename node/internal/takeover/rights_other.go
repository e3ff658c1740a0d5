//go:build !linux && !darwin

package takeover

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// Descriptors cannot be passed here: New fails with [errors.ErrUnsupported].

const maxPath = 103

func rights([]int) []byte { return nil }

func readRights(*net.UnixConn, []byte) (int, []*os.File, error) { return 0, nil, errors.ErrUnsupported }

func duplicate(syscall.Conn) (int, error) { return 0, errors.ErrUnsupported }

func closeFDs([]int) {}

func ended(syscall.Conn) bool { return true }

func hasCaller(syscall.Conn) bool { return false }

func sameUser(*net.UnixConn) error { return errors.ErrUnsupported }

func lockDirectory(string) (io.Closer, bool, error) { return nil, false, errors.ErrUnsupported }
