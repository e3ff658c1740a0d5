package link

import (
	"time"

	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

// An opWrite has up to maxWrite bytes. A longer write is split into parts of at least minPart bytes, which exceed the buffers of
// net/http. The client then gets as much as it would from one call.
const (
	maxWrite = mux.FullFrame - mux.HeaderSize - opHeaderSize
	minPart  = 16 << 10
)

// maxDelay is how long ops that may be visible to the client wait for more, which saves a system call for each.
const maxDelay = time.Millisecond

// An output collects the ops for the client's node. Its users hold its lock.
type output struct {
	stream *mux.Stream
	lock   lock

	buffer  *mux.Buffer // nil while nothing is pending
	pending batch
	timer   *time.Timer
	armed   bool
}

// ops returns the pending ops, for the caller to extend and store.
func (o *output) ops() batch { return o.opsWithRoom(0) }

// opsWithRoom is like ops, with room for size more bytes if they fit into a frame. The buffer grows on demand, because a
// handler may wait for long while a few ops are pending.
func (o *output) opsWithRoom(size int) batch {
	needed := min(max(len(o.pending), mux.HeaderSize)+size, mux.FullFrame)

	switch {
	case o.buffer == nil:
		o.buffer = mux.Alloc(needed)
		o.pending = batchIn(o.buffer)
	case needed > cap(o.pending):
		larger := mux.Alloc(min(2*needed, mux.FullFrame))
		o.pending = append(larger.Bytes[:0], o.pending...)
		o.buffer.Free()
		o.buffer = larger
	}

	return o.pending
}

// addBytes adds an op whose argument is p.
func addBytes[T string | []byte](o *output, code op, p T) {
	o.pending = append(o.opsWithRoom(opHeaderSize+len(p)).begin(code, len(p)), p...)
}

// write adds the ops for one write in parts of up to limit bytes, and sends those that fill a message.
func write[T string | []byte](o *output, p T, limit int) error {
	for n := 0; n < len(p); {
		size := len(p) - n
		if size > limit {
			size = min(limit, size-minPart)
		}

		if len(o.pending)+opHeaderSize+size > mux.FullFrame {
			if err := o.send(true, nil); err != nil {
				return err
			}
		}

		addBytes(o, opWrite, p[n:n+size])

		if len(o.pending) >= mux.FullFrame/2 {
			if err := o.send(true, nil); err != nil {
				return err
			}
		}

		n += size
	}

	return nil
}

// send sends the pending ops, or drops them after an error. Only a large message borrows.
func (o *output) send(borrow bool, cancel <-chan struct{}) error {
	if o.buffer == nil {
		return nil
	}

	defer o.free()

	return o.stream.Send(o.pending, borrow && len(o.pending) >= minPart, cancel)
}

// sendSoon sends the pending ops unless that happens anyway within maxDelay.
func (o *output) sendSoon() {
	switch {
	case o.armed || o.buffer == nil:
		return
	case o.timer != nil:
		o.timer.Reset(maxDelay)
	default:
		o.timer = time.AfterFunc(maxDelay, func() {
			o.lock.acquire()
			defer o.lock.release()

			o.armed = false
			_ = o.send(true, nil) // the next write fails too
		})
	}

	o.armed = true
}

// finish sends the pending ops as the last message.
func (o *output) finish() {
	if o.armed {
		o.timer.Stop()
	}

	o.stream.Finish(o.ops())
	o.free()
}

func (o *output) free() {
	o.buffer.Free()
	o.buffer, o.pending = nil, nil
}
