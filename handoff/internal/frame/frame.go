package frame

import (
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/internal/wire"
)

// A FrameKind is the type of a session frame. See docs/internals/wire.md.
type FrameKind uint8 //nolint:revive // the name stutters here, but is public as handoff.FrameKind

// The kinds of frames. S is the source, T the target. The replacement of a mirror gives CLOSE and CONFIRM further
// meanings; see docs/internals/mirrors.md.
const (
	KindHello    FrameKind = iota + 1 // S: opens a session
	KindWelcome                       // T: accepts the session, which its Raft log now shows
	KindRoster                        // S: the processes that exist
	KindFlip                          // S: cuts a process over
	KindActive                        // T: the process is active
	KindNack                          // T: the process was rejected
	KindForward                       // S: a request to run
	KindResult                        // T: the reply and the resulting state
	KindFinal                         // T: a refusal, or the reply to a forwarded request that T ran as the owner
	KindDeath                         // S: a process ended before its cutover
	KindBirth                         // S: a process was created before its cutover
	KindClose                         // T: it is now the owner
	KindMirror                        // owner to mirror: the state after a turn
	KindConfirm                       // mirror to owner: the state is stored
	KindSwapBack                      // S to its mirror: take the process over from the mirrored copy
	KindPiece                         // S: a chunk of a large process, before its cutover
	KindCredit                        // T: a chunk was applied
	KindBlock                         // S: copies of idle processes
	KindChecked                       // T: the block was converted and checked
	KindTake                          // S: cuts the members of a block over
	KindTaken                         // T: the members of the block are active
	KindCompare                       // S, or owner to mirror: asks which versions the other end holds
	KindCompared                      // T, or mirror to owner: the answer
)

var kinds = [...]struct {
	name string
	typ  wire.FrameType
}{
	KindHello:    {"hello", wire.Hello},
	KindWelcome:  {"welcome", wire.Welcome},
	KindRoster:   {"roster", wire.Roster},
	KindFlip:     {"flip", wire.Flip},
	KindActive:   {"active", wire.Active},
	KindNack:     {"nack", wire.Nack},
	KindForward:  {"forward", wire.Fwd},
	KindResult:   {"result", wire.Res},
	KindFinal:    {"final", wire.Final},
	KindDeath:    {"death", wire.Death},
	KindBirth:    {"birth", wire.Birth},
	KindClose:    {"close", wire.Close},
	KindMirror:   {"mirror", wire.Mir},
	KindConfirm:  {"confirm", wire.Confirm},
	KindSwapBack: {"swapback", wire.SwapBack},
	KindPiece:    {"piece", wire.Piece},
	KindCredit:   {"credit", wire.Credit},
	KindBlock:    {"block", wire.Block},
	KindChecked:  {"checked", wire.Checked},
	KindTake:     {"take", wire.Take},
	KindTaken:    {"taken", wire.Taken},
	KindCompare:  {"compare", wire.CompareCopy},
	KindCompared: {"compared", wire.ComparedCopy},
}

// kindOf returns the FrameKind for a wire frame type, or 0 if there is none, as for pings.
func kindOf(t wire.FrameType) FrameKind {
	for k := KindHello; int(k) < len(kinds); k++ {
		if kinds[k].typ == t {
			return k
		}
	}

	return 0
}

// String returns the name of k.
func (k FrameKind) String() string {
	if k == 0 || int(k) >= len(kinds) {
		return "unknown"
	}

	return kinds[k].name
}

// A Frame is one message of a session about one shard. Each field's comment names the kinds of frames that set it.
// Frames of one process stay in order.
type Frame struct {
	Kind    FrameKind
	Session segue.SessionID
	Shard   segue.ShardID

	// Index is a Raft index. In hello, it is the index at which the session opened. In welcome, it is the last
	// index that the target has applied.
	Index uint64
	Names []string // roster: addresses, as kind/key; compare: those of the quarantined processes
	More  bool     // roster: another part follows; piece, at the source only: more chunks follow

	Passive []Passive // roster: the passive processes, which this frame itself cuts over

	Process segue.Address  // all frames about one process; zero in a confirm that acknowledges a close and all earlier frames
	Call    uint64         // forward, result, final: the source's number of the request
	Request record.Request // forward; in result and mirror, only the client and its number
	Reply   record.Reply   // result, final, mirror
	Token   view.Token     // final: the fencing token of the turn

	// Refusal says why the request was not run, in result, final and nack.
	Refusal segue.Code
	Detail  string

	// Ver is the version of the state after the request, or of the record.
	Ver uint64
	// Record is the encoded process in flip and mirror frames, and in a result after a write. In piece and block
	// frames, its bytes are the chunk or the members.
	Record record.Sealed
	Exists bool         // result, mirror: the process has a state after the turn; flip: the record has one
	At     int64        // result, mirror: when it arrived, by the receiver's clock
	Table  record.Table // flip: the record's reply table
	Hash   segue.Digest // active, checked: of the record or block that was received
	IDs    []byte       // piece: encoded request IDs, instead of Record
	Block  *Block       // block, checked, take, taken

	Idle time.Duration // flip, swapback: how long the process has been unused, 0 if unknown

	Position coverage.Position // roster, result, mirror: the sender's last write to the shard

	Comparison *Comparison // compare, compared
}

// A Passive is a process that moves without its state, which is in the shared store.
type Passive struct {
	Process   segue.Address
	Ver       uint64
	Remembers bool // its stored reply table may not have expired
	Messages  bool // that table may hold the ID of a message from another process
}

// frames recycles sent frames, two of which are needed for each process that moves.
var frames = sync.Pool{New: func() any { return new(Frame) }}

// New returns an empty frame, which may be passed to [Free] once it is sent.
func New() *Frame { return frames.Get().(*Frame) }

// Size is roughly what f takes on the stream, in bytes.
func Size(f *Frame) int {
	n := len(f.IDs) + len(f.Record.Bytes) + len(f.Request.Body.Bytes) + len(f.Reply.Body.Bytes) + 128
	for _, name := range f.Names {
		n += len(name)
	}

	for i := range f.Passive {
		n += len(f.Passive[i].Process.Kind) + len(f.Passive[i].Process.Key) + 16
	}

	return n
}

// Free recycles a frame that was sent.
func Free(f *Frame) {
	*f = Frame{}
	frames.Put(f)
}
