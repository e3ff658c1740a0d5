package rpc

import "github.com/segue-cluster/segue/internal/wire"

// keepBuffer is the size of the largest buffer that is reused, in bytes.
const keepBuffer = 2 << 20

// queueCopies is the memory of a queue as a multiple of its size, because a buffer is copied when it grows.
const queueCopies = 2

// A queue collects frames that will leave in one write. It is not safe for
// concurrent use.
type queue struct {
	frames    []byte
	requests  []queuedRequest // the requests in frames that wait for a reply, in order
	abandoned int             // the number of requests that were dropped
}

// A queuedRequest locates a request in queue.frames.
type queuedRequest struct {
	call       *call // nil if abandoned
	start, end int
}

// size returns the number of queued bytes.
func (q *queue) size() int { return len(q.frames) }

// push appends a frame whose payload is within t.MaxPayload. The call k is nil for replies and for requests that
// expect no reply.
func (q *queue) push(t wire.FrameType, prefix, body []byte, k *call) {
	start := len(q.frames)

	frames, err := wire.AppendFrameParts(q.frames, t, prefix, body)
	if err != nil {
		panic("rpc: a frame was queued unchecked: " + err.Error())
	}

	q.frames = frames
	if k != nil {
		k.place = len(q.requests)
		q.requests = append(q.requests, queuedRequest{k, start, len(frames)})
	}
}

// drop abandons the queued request of k, so that it is not written.
func (q *queue) drop(k *call) {
	q.requests[k.place].call = nil
	q.abandoned++
}

// take empties the queue and returns its frames, whose requests now count as sent. The queue reuses the buffer
// next for later frames.
func (q *queue) take(next []byte) []byte {
	if q.abandoned > 0 {
		q.compact()
	}

	for i := range q.requests {
		if k := q.requests[i].call; k != nil {
			k.queued = false
		}
	}

	frames := q.frames
	clear(q.requests)
	q.frames = next[:0]
	q.requests = q.requests[:0]
	q.abandoned = 0

	return frames
}

// compact removes the frames of abandoned requests.
func (q *queue) compact() {
	kept, from := q.frames[:0], 0

	for _, a := range q.requests {
		if a.call == nil {
			kept = append(kept, q.frames[from:a.start]...)
			from = a.end
		}
	}

	q.frames = append(kept, q.frames[from:]...)
}
