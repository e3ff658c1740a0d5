package host

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/phrase"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/image"
)

// Thresholds and limits of the watchdog.
const (
	stuckAfter     = 10 * time.Second // a turn that runs longer is stuck
	overflowMemory = 30 * time.Second // a mailbox counts as full for so long after a refusal
	maxOverflows   = 10_000           // mailboxes that are tracked
	maxFaults      = 100              // of each type that a node lists
	maxDetail      = 512              // bytes
	maxStuckLogs   = 10               // in one scan
)

// These types are wire.
type (
	// FaultCounts is [admin.TroubleCounts] for one node.
	FaultCounts struct {
		Poisoned      uint64 `msgpack:"p"`
		Stuck         uint64 `msgpack:"s"`
		FullMailboxes uint64 `msgpack:"m"`
		DeadLetters   uint64 `msgpack:"d"`
	}
	// A Fault is [admin.Fault] without the node.
	Fault struct {
		Type    admin.FaultType `msgpack:"t"`
		Process string          `msgpack:"p"`
		Detail  string          `msgpack:"d"`
		Stack   string          `msgpack:"s"`
	}
	// A FaultReport is the result of a scan.
	FaultReport struct {
		Counts FaultCounts `msgpack:"c"`
		Faults []Fault     `msgpack:"f"`
		More   bool        `msgpack:"m"` // Faults was truncated
	}
)

// add lists the faults of one type and returns their number.
func (r *FaultReport) add(list []Fault) uint64 {
	slices.SortFunc(list, func(a, b Fault) int { return cmp.Compare(a.Process, b.Process) })

	for _, f := range list[:min(len(list), maxFaults)] {
		f.Detail = wire.Clip(f.Detail, maxDetail)
		r.Faults = append(r.Faults, f)
	}

	r.More = r.More || len(list) > maxFaults

	return uint64(len(list))
}

// A watchdog tracks the faults of the processes on this node. The zero value has none.
type watchdog struct {
	latest atomic.Pointer[FaultCounts]

	scan  sync.Mutex               // held during a scan; guards the two fields below
	stuck map[segue.Address]string // the stacks of the turns that were stuck at the last scan
	last  int64                    // time of that scan

	poisoned  sync.Map    // *process -> its reason; a scan removes the entries that were dropped
	anyPoison atomic.Bool // poisoned was ever used

	mu        sync.Mutex // guards overflows; taken after the lock of a shard
	overflows map[segue.Address]overflow
}

// An overflow counts the requests that a full mailbox has refused.
type overflow struct {
	refused uint64
	at      int64 // of the latest
	detail  string
}

// notePoison records whether p is poisoned. The caller may access its state.
func (w *watchdog) notePoison(p *process) {
	if p.Is(image.Poisoned) {
		w.anyPoison.Store(true)
		w.poisoned.Store(p, p.PoisonReason())
	} else if w.anyPoison.Load() {
		w.poisoned.Delete(p)
	}
}

// noteRefusal records a request that was refused because of a full mailbox.
func (h *Host) noteRefusal(e *handoff.Effect) {
	if e.Refusal != segue.ErrMailboxFull.Code() {
		return
	}

	w, now := &h.watchdog, h.now()

	w.mu.Lock()
	defer w.mu.Unlock()

	if w.overflows == nil {
		w.overflows = map[segue.Address]overflow{}
	}

	if o, known := w.overflows[e.Process]; known || len(w.overflows) < maxOverflows {
		w.overflows[e.Process] = overflow{refused: o.refused + 1, at: now, detail: e.Detail}
	}
}

// FaultCounts returns the counts of the latest scan.
func (h *Host) FaultCounts() FaultCounts {
	if c := h.watchdog.latest.Load(); c != nil {
		return *c
	}

	return FaultCounts{}
}

// ScanFaults finds the faults of the processes that run on this node, and logs newly stuck turns.
// It must be called every few seconds, once the host has its driver.
func (h *Host) ScanFaults() *FaultReport {
	h.watchdog.scan.Lock()
	defer h.watchdog.scan.Unlock()

	h.restartSampling()

	r := &FaultReport{}
	r.Counts.Poisoned = r.add(h.poisonedProcesses())
	r.Counts.Stuck = r.add(h.stuckTurns())
	r.Counts.FullMailboxes = r.add(h.fullMailboxes())

	var senders []Fault

	for addr, n := range h.DeadLetterCounts() {
		r.Counts.DeadLetters += uint64(n)
		senders = append(senders, Fault{
			Type: admin.FaultDeadLetters, Process: addr.String(), Detail: phrase.Plural(n, "undeliverable message", "undeliverable messages"),
		})
	}

	r.add(senders)
	h.watchdog.latest.Store(new(r.Counts))

	return r
}

func (h *Host) poisonedProcesses() (list []Fault) {
	for key, reason := range h.watchdog.poisoned.Range {
		p := key.(*process)

		h.driver.InspectAt(p.shard, p.Addr, func(r *handoff.Replica) {
			if current, _ := h.procs[p.shard].Get(p.Addr); current != p {
				h.watchdog.poisoned.Delete(p)
			} else if r.Runs(p.Addr) {
				detail := strings.TrimSuffix(reason.(string), ": "+segue.ErrPoisoned.Error())
				list = append(list, Fault{Type: admin.FaultPoisoned, Process: p.Addr.String(), Detail: detail})
			}
		})
	}

	return list
}

// running returns the turns that have run for at least some time.
func (h *Host) running(least time.Duration) (list []handoff.Busy) {
	for shard := range h.working {
		if h.working[shard].Load() > 0 {
			list = append(list, h.driver.BusyIn(segue.ShardID(shard), least)...)
		}
	}

	return list
}

// describeTurn names the message or timer of a turn. The ID of a timer may be any text.
func describeTurn(b *handoff.Busy) string {
	return wire.Clip(cmp.Or(b.Message, "activation"), maxSample)
}

func (h *Host) stuckTurns() (list []Fault) {
	w, now, logged := &h.watchdog, h.now(), 0
	stuck, stacks := map[segue.Address]string{}, sync.OnceValue(h.turnStacks)

	for _, b := range h.running(stuckAfter) {
		stack, known := w.stuck[b.Process]

		if !known || b.For < time.Duration(now-w.last) { // or it is a later turn
			stack = stacks().of(b.Process)

			if logged++; logged <= maxStuckLogs {
				h.log.Warn("handler is stuck", "process", b.Process.String(), "message", describeTurn(&b), "running", b.For.Round(time.Second), "stack", stack)
			}
		}

		stuck[b.Process] = stack
		list = append(list, Fault{
			Type: admin.FaultStuck, Process: b.Process.String(), Stack: stack,
			Detail: fmt.Sprintf("%q has been running for %s", describeTurn(&b), phrase.Duration(b.For)),
		})
	}

	w.stuck, w.last = stuck, now

	return list
}

func (h *Host) fullMailboxes() (list []Fault) {
	w, now := &h.watchdog, h.now()

	w.mu.Lock()
	maps.DeleteFunc(w.overflows, func(_ segue.Address, o overflow) bool { return now-o.at > int64(overflowMemory) })
	recent := maps.Clone(w.overflows)
	w.mu.Unlock()

	for addr, o := range recent {
		name := addr.String()
		list = append(list, Fault{
			Type: admin.FaultMailboxFull, Process: name,
			Detail: phrase.Plural(o.refused, "request", "requests") + " refused: " + strings.TrimPrefix(o.detail, name+": "),
		})
	}

	return list
}

// DeadLetterCounts counts the dead letters of each process that runs on this node.
func (h *Host) DeadLetterCounts() map[segue.Address]int {
	counts := map[segue.Address]int{}

	for addr, encoded := range h.DeadLetters.All() {
		h.driver.InspectAt(segue.ShardOf(addr, uint32(len(h.procs))), addr, func(r *handoff.Replica) {
			if r.Runs(addr) {
				counts[addr] = wire.ListLen(encoded)
			}
		})
	}

	return counts
}
