package protocol

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// An EffectKind is a type of action that a [Replica] requests.
type EffectKind uint8

// The kinds of effects. Their comments refer to fields of [Effect] and to operations on the [Replica]. Effects
// that start work at the host carry a Turn, which the host gives back when it reports the outcome.
const (
	// EffectRun: run Request as a turn of Process, then call Ran. For a new process, create the state first.
	EffectRun EffectKind = iota + 1
	// EffectFreeze: encode Process with Ver and Table, then call Frozen.
	EffectFreeze
	// EffectActivate: make Process from Record, then call Activated.
	EffectActivate
	// EffectRestore: Process executes here again. Its state is Record, which may be decoded lazily. If Record has
	// no bytes, it is the state that the host kept when it froze the process.
	EffectRestore
	// EffectDrop: forget the state of Process. If Process is not set, forget the states of all processes of the
	// shard except those in Names.
	EffectDrop
	// EffectSend: append Frame to the stream of its session.
	EffectSend
	// EffectReply: give Reply to Ticket.
	EffectReply
	// EffectRefuse: Ticket's request was not run: Refusal and Detail say why.
	EffectRefuse
	// EffectRedirect: tell Ticket's caller to retry at the shard's owner.
	EffectRedirect
	// EffectAbort: propose Abort of Session, for the reason in Detail. If Hold is set, hold
	// the shard here; Process caused it, if set.
	EffectAbort
	// EffectCommit: propose Commit of Session with Tally.
	EffectCommit
	// EffectFlipping: cutovers may start.
	EffectFlipping
	// EffectLost: report the processes in Names as lost with the former owner. If Names is nil, all of that
	// owner's processes in the shard are lost.
	EffectLost
	// EffectEnded: the session of this shard has ended here, as Detail says.
	EffectEnded
	// EffectStill: Process runs no more turns here, because its cutover is imminent.
	EffectStill
	// EffectLater: Process runs here again, and still needs a cutover.
	EffectLater
	// EffectOutOfSync: propose removing the mirror that Session established, for the reason in Detail.
	EffectOutOfSync
	// EffectPieces: Process has to be sent in chunks before it is cut over.
	EffectPieces
	// EffectPiece: apply the chunk in Record after the earlier ones for Process, and call
	// Taken if Session is set. The process's next activated or restored record builds on them.
	EffectPiece
	// EffectMerge: merge Record into the state of Process, which does not execute here. If its
	// Base is 0, it replaces the state.
	EffectMerge
	// EffectQuarantine: propose that Process leaves the shard, which Session
	// moves without it, for the reason in Detail.
	EffectQuarantine
	// EffectAnnounce: record in Raft that the empty shard is about to get a process, so that a crash of its owner
	// is reported as a loss. Then call Announced.
	EffectAnnounce
	// EffectPack: encode the processes of Packing, then call Packed.
	EffectPack
	// EffectCheck: convert and check the members of Arrival, then call Checked.
	EffectCheck
)

// A Ticket is the host's correlation ID for a waiting caller, or 0 for none.
type Ticket uint64

// An Effect is one action that a replica requests. Frames and replies must be sent in the order of their effects.
// Each field's comment names the kinds of effects that set it.
type Effect struct {
	Kind    EffectKind
	Shard   segue.ShardID // set by the driver
	Process segue.Address
	Turn    uint64
	Session segue.SessionID
	Ticket  Ticket
	Request *record.Request // run; owned by the host until it reports
	Timer   string          // run: the timer that fired, instead of Request
	Expires int64           // run: when the caller stops waiting, 0 for never
	Issued  int64           // run: the request began at this time or earlier
	Mode    Mode            // run: the mode of the process
	Seal    bool            // run: if the turn is numbered, encode a record afterwards, for the source or the mirror
	Link    segue.SessionID // run: the session whose stream carries that record
	Copying bool            // run: a copy of the process to a standby may be in progress
	Standby view.Peer       // run: the record after the turn is also wanted for this node, if set
	Store   bool            // run: the record after a numbered turn is wanted for the store, see [Ran].Stored
	Whole   bool            // run: that record must be self-contained
	Barred  bool            // send, commit: it waits at the [Barrier] for all earlier writes
	Loaded  bool            // restore: the process was passive
	Ver     uint64          // run, freeze: the version of the state beforehand
	Table   []record.Entry  // freeze: valid until Frozen is called
	Exists  bool            // run, freeze: there is a state
	Lost    bool            // freeze, run: the state was lost
	Unread  bool            // freeze: a target that cannot read the record is to keep it
	Died    bool            // activate, restore: the node that had Process is believed dead
	Idle    time.Duration   // activate, restore: how long Process has been unused, 0 if unknown
	Record  record.Sealed   // activate, restore
	Frame   *frame.Frame    // send: a pointer, because frames are large and most effects have none
	Reply   record.Reply    // reply
	Token   view.Token      // reply: of the turn
	Refusal segue.Code
	Detail  string
	Hold    bool
	Tally   Tally
	Names   []string
	Packing *Packing // pack
	Arrival *Arrival // check
}

// A Tally counts what a session moved, at cutover.
type Tally struct {
	Processes uint64
	Bytes     uint64
	Digest    segue.Digest
}

// Effects collects the actions that a replica requests. The caller empties it.
type Effects []Effect

func (e *Effects) add(x Effect) { *e = append(*e, x) }

func (e *Effects) send(f *frame.Frame) {
	pooled := frame.New()
	*pooled = *f

	e.add(Effect{Kind: EffectSend, Session: f.Session, Frame: pooled})
}
