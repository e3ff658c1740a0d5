package protocol

import (
	"fmt"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A process is the protocol's entry for one process; the host has its state. There may be millions, so its size
// matters, and the fields that scans read share one cache line. A prefix in a field's comment names the [Mode] or
// flag with which the field applies; Exec is the mode of a process that a target runs for its source.
type process struct {
	addr segue.Address
	mode Mode
	work work // the host's current operation on the process

	wantCutover bool // freeze when the running turn has ended, and the mirror has its state
	active      bool // Delegated: runs at the target; paired: the target has it
	paired      bool // Local, in a pairing: sent to the target, which gets its updates
	exists      bool // has a state, as far as this node knows; see [entryTable.setExists]
	lost        bool // died with a former owner
	accepted    bool // Mirror: an operator has accepted the shard's losses, so ignore a "lost" mark in its record
	listed      bool // Local: on the roster of the target
	nacked      bool // Exec: rejected, and given back to the source
	counts      bool // Delegated: it existed when it was cut over
	merged      bool // Delegated, Mirror: the host has merged deltas into its copy of the state

	disk      diskFlags
	lingering uint8 // number of cleanups that the host is still running after the process ended, see [Ran].Lingers

	bytes uint32 // Delegated, Exec: size of the cutover's record
	block uint32 // Local: ID of the block into which it was copied; 0 if none, or if a turn has run since
	ver   uint64 // counts the turns that were not declared reads
	turn  uint64 // identifies the host's current operation, 0 if there is none

	flip  segue.Digest // hash of the last record or block sent between the nodes, for the session's [Tally]
	table record.Table

	running *call    // if work is workTurn
	queue   []*call  // waiting to run here; Delegated: waiting for the outcome of a proposed abort
	slot    [1]*call // backing array of queue while it has at most one element
	sent    []*call  // Delegated: forwarded and not answered

	broken     string         // why the record could not be decoded, or ""
	stored     *record.Sealed // Delegated, Mirror: newest record; nil if the host's copy is current
	confirmed  uint64         // Local: the mirror has every version up to this one
	unreleased *[]heldReply   // Local: replies that wait for the lease or the mirror; may be nil
}

// held returns the answers that wait.
func (p *process) held() []heldReply {
	if p.unreleased == nil {
		return nil
	}

	return *p.unreleased
}

// newest returns the newest record from another node. It has no bytes if the host's copy is current.
func (p *process) newest() record.Sealed {
	if p.stored == nil {
		return record.Sealed{}
	}

	return *p.stored
}

// work is what the host does for a process.
type work uint8

const (
	workNone work = iota
	workTurn
	workFreeze
	workActivate
	workLoad
	workFetch
)

// begin numbers work that the host is to do for p.
func (r *Replica) begin(p *process, w work) {
	r.turns++
	p.turn, p.work = r.turns, w
}

// end completes work of the host and returns its process, or nil if the work is obsolete.
func (r *Replica) end(addr segue.Address, turn uint64, w work) *process {
	p := r.procs[addr]
	if p == nil || p.turn != turn || p.work != w {
		return nil
	}

	p.turn, p.work = 0, workNone
	r.index.endTurn(p)

	return p
}

// A call is a request with its callers.
type call struct {
	addr    segue.Address
	req     record.Request
	timer   string // a timer that fired; req is empty
	waiters []waiter
	first   [1]waiter       // backing array of waiters, which nearly always has one element
	expires int64           // when the caller stops waiting, 0 for never
	began   int64           // when it was queued, and then when its turn was started
	number  uint64          // at the source: the number under which the request was forwarded
	standby segue.SessionID // the unlogged pairing for which its turn also makes a record
	whole   bool            // its turn encodes the whole state for the store
	yield   yield

	// token is the turn's fencing token if that may differ from the current one: a later owner ran the turn, or
	// its reply is held.
	token view.Token
}

// newCall returns a call with its first caller.
func (r *Replica) newCall(addr segue.Address, req *record.Request, first waiter) *call {
	c := r.spare
	r.spare = nil
	if c == nil {
		c = new(call)
	}

	c.addr = addr
	c.req = *req
	c.first = [1]waiter{first}
	c.waiters = c.first[:]

	return c
}

// recycle takes back the memory of a request that was answered, for the next one.
func (r *Replica) recycle(c *call) {
	if r.cfg.Free != nil {
		*c = call{}
		r.spare = c
	}
}

// A waiter is a caller on this node, or the source that forwarded the request under its own number.
type waiter struct {
	ticket  Ticket
	shard   segue.ShardID
	codec   record.Codec // the codec of the request
	left    bool         // see [Replica.Withdraw]
	want    uint32       // version of the reply
	session segue.SessionID
	number  uint64
}

// heldReply is an answer that may not be given yet.
type heldReply struct {
	call  *call
	reply record.Reply
	ver   uint64 // version of the state that the reply reflects

	refusal segue.Code // instead of the reply: the request was not run
	detail  string
}

// numbered reports whether the turn is a write or a timer, and so increments the version. Queries do not.
func (c *call) numbered() bool { return c.timer != "" || c.req.N != 0 }

// deadline returns when the caller of a queued or running request stops waiting, or 0. A forwarded
// request carries only its timeout, which gives an upper bound.
func (c *call) deadline() int64 {
	if c.expires == 0 && c.req.Deadline > 0 {
		return c.began + c.req.Deadline
	}

	return c.expires
}

// ofService reports whether the call comes from the application, rather than from Segue itself.
func (c *call) ofService() bool {
	return !builtIn(c.req.Body.Name) && c.req.Client[0] != record.ClientCopy && !strings.HasPrefix(c.timer, "\x00")
}

// builtIn reports whether a message name is reserved for the host.
func builtIn(name string) bool { return strings.HasPrefix(name, "$") }

func (c *call) expired(now int64) bool { return c.deadline() != 0 && now > c.deadline() }

func (c *call) same(r *record.Request) bool {
	return r.N != 0 && c.timer == "" && c.req.Client == r.Client && c.req.N == r.N
}

func (c *call) size() int { return len(c.req.Body.Bytes) }

// next dequeues a request. An emptied queue reuses the slot in the entry.
func (p *process) next() *call {
	c := p.queue[0]
	c.yield = notYielded
	p.queue[0] = nil

	p.queue = p.queue[1:]
	if len(p.queue) == 0 {
		p.queue = p.slot[:0]
	}

	return c
}

func (p *process) idle() bool {
	return p.turn == 0 && len(p.queue) == 0 && len(p.sent) == 0 && len(p.held()) == 0
}

// full returns why the mailbox of p has no room for c, or "" if it has. There is always room for one reset,
// because a stuck turn, which only a reset can end, fills the mailbox.
func (p *process) full(c *call, l *record.Limits, now int64) (code segue.Code, why string) {
	if c.req.Body.Resets() && !p.awaitsReset(now) {
		return "", ""
	}

	if c.size() > l.MailboxBytes {
		return segue.ErrTooLarge.Code(), fmt.Sprintf("%s: the request has %d bytes, but the mailbox holds at most %d",
			p.addr, c.size(), l.MailboxBytes)
	}

	code = segue.ErrMailboxFull.Code()
	if len(p.queue)+len(p.sent) >= l.Mailbox {
		return code, fmt.Sprintf("%s: %d requests are queued", p.addr, l.Mailbox)
	}

	n := c.size()

	for _, list := range [2][]*call{p.queue, p.sent} {
		for _, w := range list {
			n += w.size()
		}
	}

	if n > l.MailboxBytes {
		return code, fmt.Sprintf("%s: %d bytes of requests are queued, at most %d are allowed", p.addr, n-c.size(), l.MailboxBytes)
	}

	return "", ""
}

// waiting returns the call of a request that is already in flight.
func (p *process) waiting(r *record.Request) *call {
	if r.N == 0 {
		return nil
	}

	if p.running != nil && p.running.same(r) {
		return p.running
	}

	for _, list := range [2][]*call{p.queue, p.sent} {
		for _, c := range list {
			if c.same(r) {
				return c
			}
		}
	}

	for _, u := range p.held() {
		if u.call.same(r) {
			return u.call
		}
	}

	return nil
}
