package recall

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/durable"
	"github.com/segue-cluster/segue/node/internal/image"
)

// maxReports bounds the queue of reports about turns that block a session. Dropping a report is harmless, because
// the session repeats it a second later.
const maxReports = 16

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
func NewRescuer(service *Service, log *slog.Logger, callTimeout, handoffTimeout time.Duration) *Rescuer {
	return &Rescuer{
		service: service, log: log, reports: make(chan []handoff.StuckTurn, maxReports),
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
		mirrored := !t.Mirror.Node.IsZero()

		if (t.Expired && t.For >= r.requestLimit) || ((t.Timer || mirrored) && t.For >= r.sessionLimit) {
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

// Records returns, by turn number, the record from before each writing turn, if the store or a mirror has it.
// Records in known are not fetched again.
func (r *Rescuer) Records(turns []handoff.StuckTurn, known map[uint64][]byte) map[uint64][]byte {
	records := map[uint64][]byte{}
	silent := map[handoff.Peer]bool{}

	for _, t := range turns {
		records[t.Turn] = known[t.Turn]
		if records[t.Turn] != nil || !t.Writes || silent[t.Mirror] {
			continue
		}

		record, err := r.fetch(t.Mirror.Node, t.Process, t.Ver)
		if err == nil {
			records[t.Turn] = record
		}

		silent[t.Mirror] = errors.Is(err, context.DeadlineExceeded)
	}

	return records
}

// fetch returns a version of a process from the store or else its mirror.
func (r *Rescuer) fetch(mirror segue.NodeID, process segue.Address, version uint64) (record []byte, err error) {
	err = image.ErrNoCopy

	if r.Writer != nil && r.Writer.Policy.Of(process.Kind) != handoff.Volatile {
		record, err = r.Writer.Fetch(process, version)
	}

	if err != nil && !mirror.IsZero() {
		return r.service.Fetch(mirror, process, version)
	}

	return record, err
}

// Abandon continues a process from the record of its state before a turn. It reports whether the
// process is lost, because the turn writes and there is no record.
func (r *Rescuer) Abandon(t *handoff.StuckTurn, record []byte) (lost bool) {
	lost = r.service.Lifecycle.Driver().Abandon(t, handoff.Sealed{Ver: t.Ver, Bytes: record})
	if !lost {
		r.log.Warn("abandoned a stuck handler; the process continues from its last acknowledged state", "process", t.Process.String(), "running", t.For)
	}

	return lost
}
