package follow

import (
	"sync"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/stream"
)

// lastLogTime is how long the logs of an ended process can be read. Its shard does not finish a move in that time.
const lastLogTime = 2 * time.Second

// A reader serves the logs of this node's processes.
type reader struct {
	host *host.Host
	now  func() clustertime.Instant
	last sync.Map // *host.Entry -> *source, for the processes that have ended within lastLogTime
}

// Register adds the built-in turns that read logs. Like any query, their replies wait until the writes that they saw are
// acknowledged.
func Register(h *host.Host, clusterTime func() clustertime.Instant) {
	r := &reader{host: h, now: clusterTime}

	h.Observe(host.Observer{Ending: r.keep})
	h.Register(
		host.NewCommand(pageMessage, host.Reads, image.Live|image.Ended, r.read),
		host.NewCommand(answerMessage, host.Reads, image.Live, readAnswer),
	)
}

// keep lets the logs of a process outlive it, so that its followers get the last events.
func (r *reader) keep(p *host.Entry, state any) {
	if len(p.Kind().Streams) == 0 {
		return
	}

	last, lingers := new(sourceOf(p, state)), false
	r.host.Driver().InspectAt(p.Shard(), p.Addr, func(x *handoff.Replica) { lingers = x.Linger(p.Addr) })
	r.last.Store(p, last)

	time.AfterFunc(lastLogTime, func() {
		r.last.CompareAndDelete(p, last)

		if lingers {
			r.host.Driver().Released(p.Shard(), p.Addr)
		}
	})
}

// read returns a page of a log. After a process has ended, a follower first gets the rest of its former log, and then
// not_found or, if the process exists again, a reset.
func (r *reader) read(p host.Process, q *pageRequest) (*page, error) {
	now, ended := r.now().Earliest(), p.Is(image.Ended)

	// The zero position belongs to every log, so it stands for the current one if there is one.
	if last, ok := r.last.Load(p.Entry); ok && !q.From.End && (ended || q.From.After != eventlog.Position{}) {
		a, err := readPage(p, *last.(*source), *q, now)
		if err == nil && len(a.Items) > 0 && (ended || a.Items[0].Type != stream.Reset) {
			a.More = true

			return a, nil
		}
	}

	if ended {
		return nil, host.NotFound(p.Addr)
	}

	return readPage(p, sourceOf(p.Entry, p.State), *q, now)
}
