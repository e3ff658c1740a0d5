package turnstats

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
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/wire"
)

// Thresholds and limits of the watchdog.
const (
	stuckAfter     = 10 * time.Second // a turn that runs longer is stuck
	overflowMemory = 30 * time.Second // how long a mailbox counts as full after a refusal
	maxOverflows   = 10_000           // mailboxes that are tracked
	maxFaults      = 100              // faults of each type that a node lists
	maxDetail      = 512              // bytes in the detail of a fault
	maxStuckLogs   = 10               // stuck turns that one scan logs
)

// These types are part of the wire format.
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

	mu        sync.Mutex // guards overflows; taken after the lock of a shard
	overflows map[segue.Address]overflow
}

// An overflow counts the requests that a full mailbox has refused.
type overflow struct {
	refused uint64
	at      int64 // time of the latest refusal
	detail  string
}

// noteRefusal records a request that was refused because of a full mailbox.
func (s *Stats) noteRefusal(addr segue.Address, code segue.Code, detail string) {
	if code != segue.ErrMailboxFull.Code() {
		return
	}

	w, now := &s.watchdog, s.now()

	w.mu.Lock()
	defer w.mu.Unlock()

	if w.overflows == nil {
		w.overflows = map[segue.Address]overflow{}
	}

	if o, known := w.overflows[addr]; known || len(w.overflows) < maxOverflows {
		w.overflows[addr] = overflow{refused: o.refused + 1, at: now, detail: detail}
	}
}

// FaultCounts returns the counts of the latest scan.
func (s *Stats) FaultCounts() FaultCounts {
	if c := s.watchdog.latest.Load(); c != nil {
		return *c
	}

	return FaultCounts{}
}

// ScanFaults finds the faults of the processes that run on this node, and logs newly stuck turns.
// It must be called every few seconds, once the host has its driver.
func (s *Stats) ScanFaults() *FaultReport {
	s.watchdog.scan.Lock()
	defer s.watchdog.scan.Unlock()

	s.restartSampling()
	s.countHangs()
	s.ageCounters(time.Duration(s.now() - s.watchdog.last))

	r := &FaultReport{}
	r.Counts.Poisoned = r.add(s.poisonedProcesses())
	r.Counts.Stuck = r.add(s.stuckTurns())
	r.Counts.FullMailboxes = r.add(s.fullMailboxes())

	var senders []Fault

	for addr, n := range s.host.DeadLetterCounts() {
		r.Counts.DeadLetters += uint64(n)
		senders = append(senders, Fault{
			Type: admin.FaultDeadLetters, Process: addr.String(),
			Detail: phrase.Plural(n, "undeliverable message", "undeliverable messages"),
		})
	}

	r.add(senders)
	s.watchdog.latest.Store(new(r.Counts))

	return r
}

func (s *Stats) poisonedProcesses() (list []Fault) {
	for addr, reason := range s.host.Poisoned() {
		list = append(list, Fault{Type: admin.FaultPoisoned, Process: addr.String(), Detail: reason})
	}

	return list
}

// describeTurn names the message or timer of a turn. It clips the name, because the ID of a timer may be any text.
func describeTurn(b *handoff.Busy) string {
	return wire.Clip(cmp.Or(b.Message, "activation"), maxSample)
}

func (s *Stats) stuckTurns() (list []Fault) {
	w := &s.watchdog
	now := s.now()
	logged := 0
	stuck, stacks := map[segue.Address]string{}, sync.OnceValue(s.turnStacks)

	for _, b := range s.host.Running(stuckAfter) {
		stack, known := w.stuck[b.Process]

		if !known || b.For < time.Duration(now-w.last) { // a turn that began after the last scan is new too
			stack = stacks().of(b.Process)

			logged++
			if logged <= maxStuckLogs {
				s.log.Warn("handler is stuck",
					"process", b.Process.String(), "message", describeTurn(&b), "running", b.For.Round(time.Second), "stack", stack)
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

func (s *Stats) fullMailboxes() (list []Fault) {
	w, now := &s.watchdog, s.now()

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
