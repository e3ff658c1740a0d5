package routestats

import (
	"bufio"
	"io"
	"net"
	"net/http"

	"github.com/felixge/httpsnoop"
)

// A watcher follows the output of a handler.
type watcher interface {
	// responds is called before each output, with the status that it states or implies.
	responds(w http.ResponseWriter, status int)
	// wrote is called after a write of n bytes. They are in b unless they came from a reader.
	wrote(b []byte, n int64, err error)
	flushed()
	hijacked()
}

// watch returns a writer with the same optional interfaces as w.
func watch(w http.ResponseWriter, o watcher) http.ResponseWriter {
	return httpsnoop.Wrap(w, httpsnoop.Hooks{
		WriteHeader: func(next httpsnoop.WriteHeaderFunc) httpsnoop.WriteHeaderFunc {
			return func(status int) {
				o.responds(w, status)
				next(status)
			}
		},
		Write: func(next httpsnoop.WriteFunc) httpsnoop.WriteFunc {
			return func(b []byte) (int, error) {
				o.responds(w, http.StatusOK)

				n, err := next(b)
				o.wrote(b, int64(n), err)

				return n, err
			}
		},
		ReadFrom: func(next httpsnoop.ReadFromFunc) httpsnoop.ReadFromFunc {
			return func(r io.Reader) (int64, error) {
				o.responds(w, http.StatusOK)

				n, err := next(r)
				o.wrote(nil, n, err)

				return n, err
			}
		},
		Flush: func(next httpsnoop.FlushFunc) httpsnoop.FlushFunc {
			return func() {
				o.responds(w, http.StatusOK)
				o.flushed()
				next()
			}
		},
		Hijack: func(next httpsnoop.HijackFunc) httpsnoop.HijackFunc {
			return func() (net.Conn, *bufio.ReadWriter, error) {
				o.responds(w, http.StatusSwitchingProtocols)

				conn, buffered, err := next()
				if err == nil {
					o.hijacked()
				}

				return conn, buffered, err
			}
		},
	})
}
