package wire

import "fmt"

// A FrameType tells how the payload of a frame is to be read.
type FrameType uint8

// The frame types. They are part of the wire format: never change or reuse a number. Connection setup, RPC and
// handoffs each have their own range; add new types at the end of a range.
const (
	// Intro names a node, its cluster and its protocol range to a peer.
	Intro FrameType = 0x01
	// Refuse ends a connection with a code and a reason.
	Refuse FrameType = 0x02

	// Call asks the owner of a process to run one turn.
	Call FrameType = 0x10
	// Reply answers a Call.
	Reply FrameType = 0x11
	// Redirect names the owner to a caller that asked another node.
	Redirect FrameType = 0x12
	// Request asks a node something about itself or the cluster.
	Request FrameType = 0x13
	// Answer answers a Request.
	Answer FrameType = 0x14

	// Hello opens a handoff session.
	Hello FrameType = 0x40
	// Welcome accepts a session.
	Welcome FrameType = 0x41
	// Roster lists the processes that are going to move.
	Roster FrameType = 0x42
	// Flip cuts a process over to the target.
	Flip FrameType = 0x43
	// SwapBack cuts a process over to a target that already has its state as the mirror.
	SwapBack FrameType = 0x44
	// Active confirms that a process runs on the target after its cutover.
	Active FrameType = 0x45
	// Nack refuses the cutover of a process.
	Nack FrameType = 0x46
	// Fwd forwards a call inside of a session.
	Fwd FrameType = 0x47
	// Res returns the result of a forwarded call with the new state.
	Res FrameType = 0x48
	// Mir carries a change of state to a mirror.
	Mir FrameType = 0x49
	// Confirm acknowledges what a mirror has stored.
	Confirm FrameType = 0x4a
	// Final answers a forwarded call that arrives after its session has closed.
	Final FrameType = 0x4b
	// Moved is reserved. Receiving it ends a session's stream.
	Moved FrameType = 0x4c
	// Birth adds a process to the roster.
	Birth FrameType = 0x4d
	// Death removes a process from the roster.
	Death FrameType = 0x4e
	// Credit acknowledges a Piece, which allows the source to send more chunks.
	Credit FrameType = 0x4f
	// Ping shows that the peer is alive.
	Ping FrameType = 0x50
	// Resume continues a session on a new connection.
	Resume FrameType = 0x51
	// Close ends a session on this connection.
	Close FrameType = 0x52
	// Piece carries a chunk of a large process before its cutover.
	Piece FrameType = 0x53
	// Block carries copies of idle processes.
	Block FrameType = 0x54
	// Checked reports which members of a block the target can run.
	Checked FrameType = 0x55
	// Take cuts the members of a block over.
	Take FrameType = 0x56
	// Taken confirms a Take.
	Taken FrameType = 0x57
	// CompareCopy asks a mirror or target which versions it holds.
	CompareCopy FrameType = 0x58
	// ComparedCopy answers a CompareCopy.
	ComparedCopy FrameType = 0x59
)

// String returns the name of t in capitals, as in the protocol's specification.
func (t FrameType) String() string {
	if name := t.name(); name != "" {
		return name
	}

	return fmt.Sprintf("FRAME(0x%02x)", uint8(t))
}

func (t FrameType) name() string {
	families := [...]struct {
		first FrameType
		names []string
	}{
		{Intro, []string{"INTRO", "REFUSE"}},
		{Call, []string{"CALL", "REPLY", "REDIRECT", "REQUEST", "ANSWER"}},
		{Hello, []string{
			"HELLO", "WELCOME", "ROSTER", "FLIP", "SWAPBACK", "ACTIVE", "NACK", "FWD", "RES", "MIR", "CONFIRM", "FINAL",
			"MOVED", "BIRTH", "DEATH", "CREDIT", "PING", "RESUME", "CLOSE", "PIECE", "BLOCK", "CHECKED", "TAKE", "TAKEN",
			"COMPARE", "COMPARED",
		}},
	}

	for _, f := range families {
		if t >= f.first && int(t-f.first) < len(f.names) {
			return f.names[t-f.first]
		}
	}

	return ""
}

// Valid reports whether t is one of the frame types above.
func (t FrameType) Valid() bool {
	return (t >= Hello && t <= ComparedCopy) || (t >= Call && t <= Answer) || (t >= Intro && t <= Refuse)
}

// Bulk reports whether t carries state or messages of users. Only bulk
// payloads may be sent in fragments.
func (t FrameType) Bulk() bool {
	switch t {
	case Call, Reply, Request, Answer, Roster, Flip, Fwd, Res, Mir, Final, Piece, Block:
		return true
	case Intro, Refuse, Redirect, Hello, Welcome, SwapBack, Active, Nack, Confirm, Moved, Birth, Death, Credit,
		Ping, Resume, Close, Checked, Take, Taken, CompareCopy, ComparedCopy:
		return false
	}

	return false
}

// MaxFrame returns the largest payload of one frame of type t, in bytes.
func (t FrameType) MaxFrame() int {
	if t.Bulk() {
		return MaxBulkFrame
	}

	return MaxControl
}

// MaxPayload returns the largest payload of type t, in bytes, reassembled from
// fragments where t may be fragmented.
func (t FrameType) MaxPayload() int {
	if t == Flip || t == Res || t == Mir || t == Piece {
		return MaxStatePayload
	}

	if t.Bulk() {
		return MaxPayload
	}

	return MaxControl
}
