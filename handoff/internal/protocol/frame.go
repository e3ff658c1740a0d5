package protocol

import (
	"sync"

	"github.com/segue-cluster/segue"
)

// A FrameKind is the type of a session frame. See docs/internals/wire.md.
type FrameKind uint8

// The kinds of frames. S is the source, T the target.
const (
	FrameHello    FrameKind = iota + 1 // S: opens a session
	FrameWelcome                       // T: the session is in its log
	FrameRoster                        // S: the processes that exist
	FrameFlip                          // S: cuts a process over
	FrameActive                        // T: the process is active
	FrameNack                          // T: the process was rejected
	FrameForward                       // S: a request to run
	FrameResult                        // T: the reply and the resulting state
	FrameFinal                         // T as owner: the reply to a late request
	FrameDeath                         // S: a process ended before its cutover
	FrameBirth                         // S: a process was created before its cutover
	FrameClose                         // T: it is now the owner
	FrameMirror                        // owner to mirror: the state after a turn
	FrameConfirm                       // mirror to owner: the state is stored
	FrameSwapBack                      // S to its mirror: take the process over from the mirrored copy
	FramePiece                         // S: some entries of a process, before its cutover
	FrameCredit                        // T: a piece was applied
	FrameBlock                         // S: copies of idle processes
	FrameChecked                       // T: the block was converted and checked
	FrameTake                          // S: cuts the members of a block over
	FrameTaken                         // T: they are active
)

// String returns the name of k.
func (k FrameKind) String() string {
	switch k {
	case FrameHello:
		return "hello"
	case FrameWelcome:
		return "welcome"
	case FrameRoster:
		return "roster"
	case FrameFlip:
		return "flip"
	case FrameActive:
		return "active"
	case FrameNack:
		return "nack"
	case FrameForward:
		return "forward"
	case FrameResult:
		return "result"
	case FrameFinal:
		return "final"
	case FrameDeath:
		return "death"
	case FrameBirth:
		return "birth"
	case FrameClose:
		return "close"
	case FrameMirror:
		return "mirror"
	case FrameConfirm:
		return "confirm"
	case FrameSwapBack:
		return "swapback"
	case FramePiece:
		return "piece"
	case FrameCredit:
		return "credit"
	case FrameBlock:
		return "block"
	case FrameChecked:
		return "checked"
	case FrameTake:
		return "take"
	case FrameTaken:
		return "taken"
	}

	return "unknown"
}

// A Frame is one message of a session about one shard. Which fields are set
// depends on the kind. Frames of one process stay in order.
type Frame struct {
	Kind    FrameKind
	Session segue.SessionID
	Shard   segue.ShardID

	Index uint64   // hello, welcome: a raft index
	Names []string // roster: addresses, as kind/key
	More  bool     // roster: another part follows; piece, at the source only: much is left

	Process segue.Address // flip and below, but close; confirm: zero for everything before close
	Call    uint64        // forward, result, final: the source's number of the request
	Request Request       // forward; result, mirror: who asked, without the body
	Reply   Reply         // result, final, mirror
	Token   Token         // final: of the turn

	// Refusal: the request was not run. result, final, nack.
	Refusal segue.Code
	Detail  string

	// Ver is the version of the state after the request, or of the record.
	Ver uint64
	// Record is the state: flip, mirror, and result if the turn was numbered. Of a
	// piece it has only the bytes.
	Record Sealed
	Exists bool         // result, mirror: the process has a state after the turn; flip: in the record
	At     int64        // result, mirror: when it arrived, by the receiver's clock
	Table  Table        // flip: as in the record
	Hash   segue.Digest // active, checked: of the record or block that was received
	IDs    []byte       // piece: encoded request IDs, instead of Record
	Block  *Block       // block, checked, take, taken
}

// frames are those that were sent: each process that moves takes two.
var frames = sync.Pool{New: func() any { return new(Frame) }}

// FrameSize is roughly what f takes on the stream, in bytes.
func FrameSize(f *Frame) int {
	n := len(f.IDs) + len(f.Record.Bytes) + len(f.Request.Body.Bytes) + len(f.Reply.Body.Bytes) + 128
	for _, name := range f.Names {
		n += len(name)
	}

	return n
}

// FreeFrame recycles a frame that was sent.
func FreeFrame(f *Frame) {
	*f = Frame{}
	frames.Put(f)
}
