package takeover

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
)

// version is the newest protocol version that this release supports. The new process announces its newest version,
// and the old process answers in the newest that both support.
const version = 1

// Limits of a message.
const (
	maxMessage = 64 << 10 // bytes
	maxElders  = 16       // older processes that are waiting to reclaim the sockets
	maxFiles   = 1 + MaxSockets + maxElders
)

// A word is the type of a message. The values are part of the wire format and never change.
type word string

// The exchange is hello, offer, ready, yielded. The old process may send refused instead of either of its
// messages. Afterwards the connection stays open and idle for as long as the new process lives.
const (
	hello   word = "hello"   // the new process asks to take over
	offer   word = "offer"   // the old process lists its sockets and attaches their descriptors
	ready   word = "ready"   // the new process is ready to accept on the sockets that it took
	yielded word = "yielded" // the old process has stopped accepting on those sockets
	refused word = "refused" // the old process declines, with a reason
)

// A message is sent as a four-byte length followed by JSON. Unknown fields are ignored. Other releases read these
// fields, so they must not change.
type message struct {
	Word    word     `json:"word"`
	Version int      `json:"version"`
	PID     int      `json:"pid"`
	Sockets []string `json:"sockets,omitempty"` // offer: each socket's "network address" as passed to Listen, in descriptor order
	Elders  int      `json:"elders,omitempty"`  // offer: the number of connections to older processes, attached last
	Note    string   `json:"note,omitempty"`    // offer: application text for the new process, from Config.Note
	Taken   []int    `json:"taken,omitempty"`   // ready: indices into the sockets of the offer
	Why     string   `json:"why,omitempty"`     // refused: the reason
}

// encode returns the bytes of a message of process pid.
func encode(m *message, pid int) ([]byte, error) {
	m.Version, m.PID = version, pid

	body, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", m.Word, err)
	}

	if len(body) > maxMessage {
		return nil, fmt.Errorf("%s: %d bytes exceed the limit of %d", m.Word, len(body), maxMessage)
	}

	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...), nil
}

// send writes a message. Descriptors are attached to its length prefix.
func send(conn *net.UnixConn, m *message, fds ...int) error {
	b, err := encode(m, os.Getpid())
	if err != nil {
		return err
	}

	n, _, err := conn.WriteMsgUnix(b[:4], rights(fds), nil)
	if err == nil {
		_, err = conn.Write(b[n:])
	}

	if err != nil {
		return fmt.Errorf("send %s: %w", m.Word, err)
	}

	return nil
}

// receive reads a message and its descriptors. A refusal, or any other type than want, is an error.
func receive(conn *net.UnixConn, want word) (*message, []*os.File, error) {
	var head [4]byte

	n, files, err := readRights(conn, head[:])
	if err == nil {
		_, err = io.ReadFull(conn, head[n:])
	}

	m := &message{}
	if err == nil {
		m, err = decode(conn, binary.BigEndian.Uint32(head[:]))
	}

	switch {
	case err != nil:
		err = fmt.Errorf("wait for %s: %w", want, err)
	case m.Word == refused:
		err = fmt.Errorf("process %d refused: %s", m.PID, m.Why)
	case m.Word != want:
		err = fmt.Errorf("process %d sent %q, want %q", m.PID, m.Word, want)
	case m.Version < 1 || (m.Version > version && want != hello):
		err = fmt.Errorf("process %d uses protocol version %d, this process uses %d", m.PID, m.Version, version)
	case len(files) != 0 && want != offer:
		err = fmt.Errorf("process %d sent descriptors with %s", m.PID, want)
	default:
		return m, files, nil
	}

	return nil, nil, errors.Join(err, closeAll(files))
}

// decode reads the body of a message.
func decode(r io.Reader, size uint32) (*message, error) {
	if size > maxMessage {
		return nil, fmt.Errorf("a message of %d bytes exceeds the limit of %d: another program may be using this path", size, maxMessage)
	}

	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, err
	}

	var m message
	if err := json.Unmarshal(body, &m); err != nil {
		return nil, fmt.Errorf("invalid message: %w", err)
	}

	return &m, nil
}

func closeAll[C io.Closer](all []C) error {
	var errs []error
	for _, c := range all {
		errs = append(errs, c.Close())
	}

	return errors.Join(errs...)
}

// allowed refuses the processes of other users.
func allowed(peer uint32, own int) error {
	if int64(peer) == int64(own) {
		return nil
	}

	return fmt.Errorf("the other process runs as user %d, this one as user %d: run both as the same user", peer, own)
}
