package link

import (
	"errors"
	"fmt"
	"time"
)

// Security is what a server requires of its clients' connections.
type Security uint8

// The requirements. They are part of the wire format.
const (
	Plaintext     Security = iota + 1 // none
	Encrypted                         // TLS
	Authenticated                     // TLS, with a handshake that [Sender.Admit] has had approved
)

// A Handshake describes a client's TLS connection.
type Handshake struct {
	State  TLSState `msgpack:"t"`
	Remote string   `msgpack:"r"`
	Local  string   `msgpack:"l"`
	// Asked identifies the server's request for a certificate, if it made one and the client presented none.
	Asked []byte `msgpack:"a,omitempty"`
	// Gateway is set for a client of the gateway.
	Gateway bool `msgpack:"g,omitempty"`
}

// A verdict answers a [Handshake].
type verdict struct {
	State   *TLSState `msgpack:"t,omitempty"` // nil if refused
	Refusal string    `msgpack:"d,omitempty"`
}

// Admit calls [Host.Admit] on a peer whose terms are [Authenticated].
func (s *Sender) Admit(h *Handshake, timeout time.Duration) (*TLSState, error) {
	stream, err := s.conn.Open(addValue(newBatch(), opHandshake, h), unsignaled{})
	if err != nil {
		return nil, err
	}
	defer stream.Close()

	late := make(chan struct{})
	defer time.AfterFunc(timeout, func() { close(late) }).Stop()

	_, arg, err := (&opReader{stream: stream}).next(late)
	if err != nil {
		return nil, fmt.Errorf("no verdict on the handshake: %w", err)
	}

	v, err := valueOf[verdict](arg)
	if err == nil && v.State == nil {
		err = errors.New(v.Refusal)
	}

	return v.State, err
}

func (x *exchange) serveHandshake(arg []byte) {
	defer x.cancel()

	var v verdict

	h, err := valueOf[Handshake](arg)
	if err == nil {
		v.State, err = x.host.Admit(x.ctx, &h)
	}

	if err != nil {
		v = verdict{Refusal: err.Error()}
	}

	x.stream.Finish(addValue(newBatch(), opVerdict, &v))
}
