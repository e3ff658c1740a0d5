package follow

import (
	"sort"
	"time"

	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/stream"
)

// Limits of a window.
const (
	windowBytes        = 1 << 20
	crowdedWindowBytes = 16 << 10 // on a node that is short of memory
	windowAge          = 5 * time.Second
)

// A window buffers the latest items of a stream for this node's followers. It is empty until the first batch is
// added.
type window struct {
	batches []timedBatch // consecutive, and none is empty
	bytes   int
	end     eventlog.Position
	started bool
}

type timedBatch struct {
	Batch

	added time.Time
}

// next returns the start of the next batch.
func (w *window) next() eventlog.Start { return eventlog.Start{After: w.end, End: !w.started} }

// add appends the next batch and drops old ones. After a [stream.Reset], event numbers may repeat, so add then
// empties the window: read relies on ascending numbers.
func (w *window) add(b Batch, now time.Time, maxBytes int) {
	switch {
	case len(b.Items) == 0:
	case b.Items[0].Type == stream.Reset:
		*w = window{}
	default:
		w.batches = append(w.batches, timedBatch{Batch: b, added: now})
		w.bytes += b.bytes
	}

	w.end, w.started = b.end(), true

	for len(w.batches) > 0 && (w.bytes > maxBytes || now.Sub(w.batches[0].added) > windowAge) {
		w.bytes -= w.batches[0].bytes
		w.batches[0] = timedBatch{}
		w.batches = w.batches[1:]
	}
}

// read appends the batches after a start to list, up to about pageBytes. It reports false if the start is outside
// the window.
func (w *window) read(from eventlog.Start, list []Batch) ([]Batch, bool) {
	if !w.started || from.Oldest {
		return list, false
	}

	at := from.After
	if at.Number >= w.end.Number || len(w.batches) == 0 {
		return list, at == w.end
	}

	i := sort.Search(len(w.batches), func(i int) bool { return w.batches[i].end().Number > at.Number })

	first, ok := w.batches[i].after(at)
	if !ok {
		return list, false
	}

	list = append(list, first)
	size := first.bytes

	for i++; i < len(w.batches) && size < pageBytes; i++ {
		list = append(list, w.batches[i].Batch)
		size += w.batches[i].bytes
	}

	return list, true
}
