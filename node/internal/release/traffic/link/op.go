package link

import (
	"encoding/binary"
	"errors"
	"net/http"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

// An op is one step of an exchange. A message is a sequence of ops, each with a length and an argument. Unknown ops are ignored.
type op uint8

// The ops. They are part of the wire format: only append.
const (
	// From the client's node.
	opOffer    op = iota + 1 // Offer; opens a stream
	opRequest                // request; opens a stream
	opInput                  // bytes of the request's body, and then of the hijacked connection
	opWaited                 // duration for which the next input was awaited from the client
	opBodyEnd                // inputEnd
	opInputEnd               // inputEnd of the hijacked connection

	// Signals from the client's node.
	opCancel    // the request's context is done
	opFailed    // failure of a write to the client
	opReconnect // the request's cohort should reconnect

	// From the handler's node.
	opAnswer        // answer to an offer
	opHeader        // header; replaces that of the response
	opStatus        // number
	opWrite         // bytes
	opSendfile      // bytes for io.ReaderFrom
	opFlush         // the handler has flushed
	opWriteDeadline // timeout; also a signal, for a write that is blocked
	opRead          // extent; the handler has begun to read the body
	opCloseBody     // the handler has closed the body without reading it
	opCloseAfter    // the rest of the body is given up, so the connection must close after the response
	opHijack        // the handler has hijacked the connection
	opCloseWrite    // of the hijacked connection
	opAbort         // the handler has panicked

	// Signals from the handler's node.
	opReadDeadline // timeout
	opBodyDeadline // timeout that ends with the request's body
	opPeerTimeout  // duration for which the client may accept no data
	opClosed       // the handler has closed the hijacked connection
	opOvertakes    // follows opWriteDeadline: the number of those that were sent before it, not as signals

	opHandshake // Handshake, from the client's node; opens a stream
	opVerdict   // verdict, in answer

	opReadMore // from the handler's node; follows a read of nextBytes
)

// An extent says how much of a body the client's node reads.
type extent int64

const (
	wholeRest extent = iota
	nextBytes        // those of one read, and of one more for each opReadMore; the whole rest once the response has begun
)

const opHeaderSize = 5

var errMalformed = errors.New("malformed message on a link")

// A batch is a message under construction, behind the free header of its frame.
type batch []byte

func newBatch() batch { return make(batch, mux.HeaderSize, 64) }

// batchIn returns an empty batch that uses the memory of b.
func batchIn(b *mux.Buffer) batch { return b.Bytes[:mux.HeaderSize] }

// begin adds an op without its argument, which must follow.
func (b batch) begin(o op, size int) batch {
	return binary.BigEndian.AppendUint32(append(b, byte(o)), uint32(size))
}

func (b batch) add(o op) batch { return b.begin(o, 0) }

func (b batch) addNumber(o op, n int64) batch {
	return binary.BigEndian.AppendUint64(b.begin(o, 8), uint64(n))
}

// addDeadline adds the time until a deadline, because the clocks of two nodes differ. Zero means none.
func (b batch) addDeadline(o op, deadline time.Time) batch {
	timeout := time.Until(deadline)

	switch {
	case deadline.IsZero():
		timeout = 0
	case timeout <= 0:
		timeout = -time.Second
	}

	return b.addNumber(o, int64(timeout))
}

func deadlineAfter(timeout time.Duration) time.Time {
	if timeout == 0 {
		return time.Time{}
	}

	return time.Now().Add(timeout)
}

// An argument is a value that an op carries as msgpack. Unknown fields are ignored.
type argument interface {
	Offer | answer | request | header | inputEnd | failure | Handshake | verdict
}

type header struct {
	Fields http.Header `msgpack:"h"`
}

// addValue adds an op with an encoded argument.
func addValue[T argument](b batch, o op, value *T) batch {
	b = b.add(o)

	whole, err := wire.AppendState(b, value)
	if err != nil { // the value has over 1 GiB; the peer rejects the empty argument
		return b
	}

	binary.BigEndian.PutUint32(whole[len(b)-4:], uint32(len(whole)-len(b)))

	return whole
}

func valueOf[T argument](arg []byte) (value T, err error) {
	err = wire.UnmarshalOpen(arg, &value, wire.TransferLimits()) // headers need not be UTF-8

	return value, err
}

func numberOf(arg []byte) int64 {
	if len(arg) != 8 {
		return 0
	}

	return int64(binary.BigEndian.Uint64(arg))
}

// cut removes the first op from a message.
func cut(message []byte) (o op, arg, rest []byte, err error) {
	if len(message) < opHeaderSize {
		return 0, nil, nil, errMalformed
	}

	size, rest := int(binary.BigEndian.Uint32(message[1:])), message[opHeaderSize:]
	if size > len(rest) {
		return 0, nil, nil, errMalformed
	}

	return op(message[0]), rest[:size], rest[size:], nil
}

// An opReader reads the ops of a stream.
type opReader struct {
	stream *mux.Stream
	rest   []byte // of the current message
}

// next returns an op, whose argument is valid until the next call. Its errors include those of [mux.Stream.Receive].
func (r *opReader) next(cancel <-chan struct{}) (o op, arg []byte, err error) {
	for len(r.rest) == 0 {
		r.rest, err = r.stream.Receive(cancel)
		if err != nil {
			return 0, nil, err
		}
	}

	o, arg, r.rest, err = cut(r.rest)

	return o, arg, err
}
