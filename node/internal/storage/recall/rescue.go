package recall

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
)

// maxReports bounds the queue of reports about turns that block a session. Dropping a report is harmless, because
// the session repeats it a second later.
const maxReports = 16

// overdueLimit is how long a turn may run once its shard's mirror is about to exit.
const overdueLimit = time.Second

// A Rescuer keeps hung handlers from blocking a move. It abandons a turn only if that loses no acknowledged write.
// While the node stops, package shutdown decides instead, by the drain's deadline.
type Rescuer struct {
	Writer *durable.Writer // nil without durability

	service *Service
	log     *slog.Logger
	reports chan []handoff.StuckTurn

	// A turn counts as hung once its request's deadline has passed and it has run for requestLimit. After
	// sessionLimit, so does a timer's turn, and any turn in a mirrored shard: a session timeout would end the
	// mirror, which the shard's other processes may need as well.
	requestLimit, sessionLimit time.Duration
}

// NewRescuer returns a rescuer that acts before a session times out, because the timeout would also end the
// shard's mirror, from which states are recovered.
func NewRescuer(service *Service, writer *durable.Writer, log *slog.Logger, callTimeout, handoffTimeout time.Duration) *Rescuer {
	return &Rescuer{
		service: service, Writer: writer, log: log, reports: make(chan []handoff.StuckTurn, maxReports),
		requestLimit: min(callTimeout, handoffTimeout/2), sessionLimit: handoffTimeout / 4 * 3,
	}
}

// Blocked implements [handoff.Config].Blocked.
func (r *Rescuer) Blocked(turns []handoff.StuckTurn) {
	select {
	case r.reports <- turns:
	default:
	}
}

// Run abandons hung turns until ctx is done.
func (r *Rescuer) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case turns := <-r.reports:
			r.rescue(turns)
		}
	}
}

func (r *Rescuer) rescue(turns []handoff.StuckTurn) {
	if r.service.Lifecycle.Draining.Load() {
		return
	}

	var hung []handoff.StuckTurn

	for _, t := range turns {
		if (t.Expired && t.For >= r.requestLimit) || (t.Timer && t.For >= r.sessionLimit) || r.EndangersMirror(&t) {
			hung = append(hung, t)
		}
	}

	records := r.Records(hung, nil)

	for i := range hung {
		if t := &hung[i]; !t.Writes || records[t.Turn] != nil {
			r.Abandon(t, records[t.Turn])
		}
	}
}

// EndangersMirror reports whether a turn is about to cost its shard the mirror. It may make the session time out,
// or delay the replacement of a stopping mirror until that has exited.
func (r *Rescuer) EndangersMirror(t *handoff.StuckTurn) bool {
	if t.Mirror.Node.IsZero() {
		return false
	}

	overdue := false

	r.service.Cluster.Table(func(table *ownership.Table) { overdue = notes.Overdue.Of(t.Mirror.Inc).Read(table).Value })

	return t.For >= r.sessionLimit || (overdue && t.For >= overdueLimit)
}

// Records returns, by turn number, the record from before each writing turn, if the store or a mirror has it.
// Records in known are not fetched again.
func (r *Rescuer) Records(turns []handoff.StuckTurn, known map[uint64][]byte) map[uint64][]byte {
	return collect(turns, known, r.stored, func(t *handoff.StuckTurn) ([]byte, error) {
		return r.service.Fetch(t.Mirror.Node, t.Process, t.Ver)
	})
}

// A source returns the record of a process from before a stuck turn.
type source func(t *handoff.StuckTurn) ([]byte, error)

func (r *Rescuer) stored(t *handoff.StuckTurn) ([]byte, error) {
	if r.Writer == nil || r.Writer.Policy.Of(t.Process.Kind) == handoff.Volatile {
		return nil, image.ErrNoCopy
	}

	return r.Writer.Fetch(t.Process, t.Ver)
}

// collect fetches each record from the store or else the mirror. After a timeout it skips only the source that
// timed out.
func collect(turns []handoff.StuckTurn, known map[uint64][]byte, store, mirror source) map[uint64][]byte {
	records := map[uint64][]byte{}
	silentStore, silentMirrors := false, map[handoff.Peer]bool{}

	for i := range turns {
		t := &turns[i]

		records[t.Turn] = known[t.Turn]
		if records[t.Turn] != nil || !t.Writes {
			continue
		}

		record, err := []byte(nil), image.ErrNoCopy
		if !silentStore {
			record, err = store(t)
			silentStore = errors.Is(err, context.DeadlineExceeded)
		}

		if err != nil && !t.Mirror.Node.IsZero() && !silentMirrors[t.Mirror] {
			record, err = mirror(t)
			silentMirrors[t.Mirror] = errors.Is(err, context.DeadlineExceeded)
		}

		if err == nil {
			records[t.Turn] = record
		}
	}

	return records
}

// Abandon continues a process from the record of its state before a turn. It reports whether the
// process is lost, because the turn writes and there is no record.
func (r *Rescuer) Abandon(t *handoff.StuckTurn, record []byte) (lost bool) {
	lost = r.service.Lifecycle.Driver().Abandon(t, handoff.Sealed{Ver: t.Ver, Bytes: record})
	if !lost {
		r.log.Warn("abandoned a stuck handler; the process continues from its last acknowledged state",
			"process", t.Process.String(), "running", t.For)
	}

	return lost
}
