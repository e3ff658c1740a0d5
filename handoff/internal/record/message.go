package record

import "github.com/segue-cluster/segue"

// A ClientID identifies a client session. It has at most one request in flight per process,
// and numbers its requests to each process from 1. The first byte is the type of
// client.
type ClientID [16]byte

// The first byte of a [ClientID]. The values are part of the wire format.
const (
	ClientLane    = 1 // a node's client session
	ClientOnce    = 2 // a request ID: a client with one request
	ClientTimer   = 3 // a timer of the process itself
	ClientProcess = 4 // reserved; messages between processes use ClientOnce
	ClientCopy    = 5 // a local reader of the state; never sent to another node
)

// Once reports whether c is an opaque request ID (an idempotency key). A process remembers a limited number of
// those, for a limited time.
func (c ClientID) Once() bool { return c[0] == ClientOnce }

// A Codec identifies the encoding of a body or a state. The numbers are part of the wire
// format; only append new ones.
type Codec uint8

// The codecs.
const (
	CodecNone    Codec = iota // no bytes: an absent state, an empty body
	CodecMsgpack              // msgpack, in the accompanying schema version
	CodecJSON                 // JSON, as a gateway received it
	CodecLost                 // no bytes: the state was lost with its node
)

// A Body is a message, a reply or a timer's payload. It has its own versioned schema, like a
// state.
type Body struct {
	Name        string  `msgpack:"n"`
	Version     uint32  `msgpack:"v"`
	Fingerprint [8]byte `msgpack:"f"`
	Codec       Codec   `msgpack:"c"`
	Bytes       []byte  `msgpack:"b"`
	// Value is the decoded form of Bytes, or nil, for a receiver in the same program. It is
	// never sent and must not be modified.
	Value any `msgpack:"-"`
}

// MessageReset names the bodyless request that recreates a process, even if its state is lost,
// unreadable or poisoned. The host implements it.
const MessageReset = "$reset"

// Resets reports whether b is a [MessageReset]. A gateway cannot send one.
func (b *Body) Resets() bool { return b.Name == MessageReset && b.Codec == CodecNone }

// A Request asks a process for one turn.
type Request struct {
	Client ClientID `msgpack:"c"`
	// N numbers the client's requests to this process, from 1. A query has N = 0: it is not
	// deduplicated and may run again.
	N uint64 `msgpack:"n"`
	// Base is the client's lowest unanswered N. A process that lacks the client's previous request accepts this one
	// only if N equals Base.
	Base uint64 `msgpack:"s"`
	Body Body   `msgpack:"b"`
	// Age is the time since the request was first sent to a node that may have run it, in
	// nanoseconds.
	Age int64 `msgpack:"a"`
	// Deadline is the time left for a reply, in nanoseconds.
	Deadline int64 `msgpack:"d"`
	// Want is the highest version of the reply that the client can read, 0 for
	// the newest.
	Want uint32 `msgpack:"w"`
	// Trace is the caller's span context; see Tracer in package node. It is not part of the
	// request's identity.
	Trace string `msgpack:"t,omitempty"`
	// Callers lists the processes whose handlers wait for this request, each as a newline and a
	// quoted address.
	Callers string `msgpack:"p,omitempty"`
	// Digest identifies the message of a request with an opaque ID, so that reuse of the ID can be
	// refused. It is 0 if unknown.
	Digest uint64 `msgpack:"g,omitempty"`
}

// A Reply is the outcome of a turn. A nonempty Code is an error from the handler, which is
// cached like any other reply.
type Reply struct {
	Code   segue.Code `msgpack:"c"`
	Detail string     `msgpack:"t"`
	Body   Body       `msgpack:"b"`
}

// MessageBackup names the read that copies a process for a backup. The host carries it out, even
// for a record that it cannot decode. It is part of the wire format.
const MessageBackup = "$backup"

// BacksUp reports whether b is a [MessageBackup]. A gateway cannot send one.
func (b *Body) BacksUp() bool { return b.Name == MessageBackup && b.Codec != CodecJSON }

// MessageRecover names the request that restores a process from a backup into a running cluster, even if its state
// is lost or unreadable. If the host refuses the request, the process stays lost or unreadable. The name is part
// of the wire format.
const MessageRecover = "$recover"

// Recovers reports whether b is a [MessageRecover]. A gateway cannot send one.
func (b *Body) Recovers() bool { return b.Name == MessageRecover && b.Codec == CodecMsgpack }
