package frame

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// The payloads of the frames of a stream. They are part of the wire format: fields are never
// renamed or given another type.
type (
	// HelloBody opens a session.
	HelloBody struct {
		Session  segue.SessionID   `msgpack:"s"`
		Shards   []segue.ShardID   `msgpack:"h"`
		Index    uint64            `msgpack:"x"` // index of the Raft entry that opened the session
		FromInc  segue.Incarnation `msgpack:"f"`
		ToInc    segue.Incarnation `msgpack:"t"`
		Manifest []byte            `msgpack:"m"` // of the source
	}
	// WelcomeBody answers a hello.
	WelcomeBody struct {
		Session  segue.SessionID `msgpack:"s"`
		Shards   []segue.ShardID `msgpack:"h"` // the shards that the target accepted
		Index    uint64          `msgpack:"x"` // the target's applied log index
		Manifest []byte          `msgpack:"m"` // of the target
		Refused  string          `msgpack:"r"` // why the target refuses the session, or ""
		// Standby is set if the target accepts an unlogged pairing.
		Standby bool `msgpack:"b,omitempty"`
	}
	rosterBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		Names   []string        `msgpack:"n"`
		More    bool            `msgpack:"m"` // another part follows
		Passive []passiveBody   `msgpack:"p,omitempty"`
		Epoch   segue.Epoch     `msgpack:"g,omitempty"` // with Writes, the position
		Writes  uint64          `msgpack:"w,omitempty"`
	}
	passiveBody struct {
		Process   string `msgpack:"p"`
		Ver       uint64 `msgpack:"v"`
		Remembers bool   `msgpack:"r,omitempty"`
		Messages  bool   `msgpack:"m,omitempty"`
	}
	flipBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		Process string          `msgpack:"p"`
		Record  []byte          `msgpack:"r"`
		Idle    time.Duration   `msgpack:"u,omitempty"`
	}
	activeBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		Process string          `msgpack:"p"`
		Ver     uint64          `msgpack:"v"`
		Hash    segue.Digest    `msgpack:"d"`
	}
	nackBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		Process string          `msgpack:"p"`
		Why     string          `msgpack:"w"`
	}
	forwardBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		Process string          `msgpack:"p"`
		Call    uint64          `msgpack:"c"`
		Request record.Request  `msgpack:"q"`
	}
	resultBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		Process string          `msgpack:"p"`
		Call    uint64          `msgpack:"c"`
		Client  record.ClientID `msgpack:"l"` // with N, identifies the new reply table entry
		N       uint64          `msgpack:"n"`
		Ver     uint64          `msgpack:"v"`
		Exists  bool            `msgpack:"e"`
		Reply   record.Reply    `msgpack:"a"`
		Record  []byte          `msgpack:"r"` // empty for a read and a duplicate
		Base    uint64          `msgpack:"b,omitempty"`
		Epoch   segue.Epoch     `msgpack:"g,omitempty"` // with Writes, the position
		Writes  uint64          `msgpack:"w,omitempty"`
	}
	mirrorBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		Process string          `msgpack:"p"`
		Client  record.ClientID `msgpack:"l"` // with N, identifies the new reply table entry
		N       uint64          `msgpack:"n"`
		Ver     uint64          `msgpack:"v"`
		Exists  bool            `msgpack:"e"`
		Reply   record.Reply    `msgpack:"a"`
		Record  []byte          `msgpack:"r"`
		Base    uint64          `msgpack:"b,omitempty"`
		Epoch   segue.Epoch     `msgpack:"g,omitempty"` // with Writes, the position
		Writes  uint64          `msgpack:"w,omitempty"`
	}
	// The payload of DEATH, SWAPBACK and CONFIRM.
	versionBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		Process string          `msgpack:"p"` // empty in the CONFIRM that acknowledges a CLOSE frame
		Ver     uint64          `msgpack:"v"`
		Idle    time.Duration   `msgpack:"u,omitempty"` // in SWAPBACK
	}
	finalBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		Process string          `msgpack:"p"`
		Call    uint64          `msgpack:"c"`
		Ver     uint64          `msgpack:"v"`
		Reply   record.Reply    `msgpack:"a"`
		Epoch   segue.Epoch     `msgpack:"e"` // with Within, the fencing token of the turn
		Within  segue.SessionID `msgpack:"i"`
		Refusal segue.Code      `msgpack:"f"`
		Detail  string          `msgpack:"t"`
	}
	// The payload of BIRTH and CREDIT.
	processBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		Process string          `msgpack:"p"`
	}
	pieceBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		Process string          `msgpack:"p"`
		Piece   []byte          `msgpack:"r"`
		IDs     []byte          `msgpack:"i,omitempty"`
	}
	closeBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
	}
	// PingBody acknowledges bytes of a resumable stream. Other pings have no payload.
	PingBody struct {
		Received uint64 `msgpack:"n"` // bytes of the stream, so far
	}
	// ResumeBody is sent by each end as the first frame of a connection that replaces a stream's broken one. It is
	// also sent as the last frame of a stream that is closed for good.
	ResumeBody struct {
		Session  segue.SessionID `msgpack:"s"`
		Received uint64          `msgpack:"n"` // bytes of the stream, so far
		Refused  string          `msgpack:"r"` // why the stream cannot continue, or ""
	}
)
