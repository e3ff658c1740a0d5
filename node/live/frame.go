package live

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/stream"
)

// protocol is the subprotocol that docs/internals/streams.md describes, and that a client gets if it names none. Pages outlive
// releases, so fields may be added but never changed, and unknown ones are ignored.
const protocol = "segue.2"

// salt precedes the names that [hashOf] hashes. It must never change.
const salt = "segue.1"

// Types of the events that a socket has beyond those of the gateway.
const (
	eventHello = "hello"
	eventEnd   = "end" // a request has failed
)

// unknownLogin matches no member. The module sends it to learn the login of a call.
const unknownLogin = "?"

type op string

const (
	opCall   op = "call"
	opFollow op = "follow"
	opWatch  op = "watch"
	opCancel op = "cancel"
	opPong   op = "pong"
)

// A frame is a request of a page. It cannot choose an identity.
type frame struct {
	Op     op     `json:"op"`
	ID     uint32 `json:"id"` // of the request on its socket
	Kind   string `json:"kind"`
	Key    string `json:"key"`
	Quoted bool   `json:"quoted"`

	Stream       string        `json:"stream"`
	EventVersion uint32        `json:"eventVersion"`
	After        stream.Cursor `json:"after"`

	Name           string          `json:"name"` // of a message or query
	Message        json.RawMessage `json:"message,omitempty"`
	MessageVersion uint32          `json:"messageVersion"`
	ReplyVersion   uint32          `json:"replyVersion"`
	RequestID      string          `json:"requestId"`
	Login          string          `json:"login"`   // if set, the call runs only if this is the hash of its member
	Expires        uint32          `json:"expires"` // if set, the call's deadline in seconds after the socket's greeting
}

// parseFrame fails only for a violation of the protocol. Its errors quote no input, and fit into a close frame.
func parseFrame(text []byte) (*frame, error) {
	f := &frame{}
	if json.Unmarshal(text, f) != nil {
		return nil, errors.New("a frame must be a JSON object with the fields of a request")
	}

	switch f.Op {
	case opPong:
		return f, nil
	case opCall:
		if f.RequestID == "" || len(f.RequestID) > httpapi.MaxRequestID {
			return nil, fmt.Errorf("a call needs a requestId of 1 to %d bytes", httpapi.MaxRequestID)
		}
	case opFollow, opWatch, opCancel:
	default:
		return nil, errors.New("op must be call, follow, watch, cancel or pong")
	}

	if f.ID == 0 {
		return nil, errors.New("a request needs a positive id")
	}

	return f, nil
}

func eventOf(name string, data []byte) []byte {
	return apiwire.Frame{Event: name, Data: apiwire.DataLine(data)}.Append(nil)
}

// helloOf returns a socket's greeting. A page only compares releases, so it gets a hash.
func helloOf(release string, maxFrameBytes int) []byte {
	data := fmt.Appendf(nil, `{"calls":%d,"bytes":%d,"release":%q}`, maxCalls, maxFrameBytes, hashOf("release", release))

	return eventOf(eventHello, data)
}

// hashOf returns a name as pages see it. All releases must agree on the result.
func hashOf(purpose, name string) string {
	hash := sha256.Sum256([]byte(salt + " " + purpose + " " + name))

	return hex.EncodeToString(hash[:16])
}

// answerOf returns the event of an answer in parts, so that the answer is not copied.
func answerOf(data []byte) [][]byte {
	return [][]byte{[]byte("event: " + apiwire.EventAnswer + "\ndata: "), apiwire.DataLine(data), []byte("\n\n")}
}
