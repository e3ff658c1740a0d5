package apiwire

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"iter"

	"github.com/segue-cluster/segue/stream"
)

// StreamPrefix begins the path of an event stream, in the gateway and in the admin API.
const StreamPrefix = "/v1/streams/"

// HeaderLastEventID carries the cursor of a follower that reconnects.
const HeaderLastEventID = "Last-Event-ID"

// Values of the "event" field of server-sent events, for a query's reply and for an error. [stream.Gap] and
// [stream.Reset] are further values. The events that a process appends are sent without this field.
const (
	EventAnswer  = "answer"
	EventProblem = "problem"
)

// A Frame is a server-sent event with at most one line of data. Without data it only sets the ID.
type Frame struct {
	ID, Event string
	Data      []byte
}

// An Item is an item of a stream whose event is JSON.
type Item = stream.Item[json.RawMessage]

// DataLine returns JSON text without line breaks, or "null" if the text is empty. Text that is already one line is
// not copied.
func DataLine(text []byte) []byte {
	if len(text) > 0 && bytes.IndexByte(text, '\n') < 0 && bytes.IndexByte(text, '\r') < 0 {
		return text
	}

	var line bytes.Buffer

	err := json.Compact(&line, text)
	if err != nil {
		return []byte("null")
	}

	return line.Bytes()
}

// Append appends the encoded frame to b.
func (f Frame) Append(b []byte) []byte {
	b = appendField(b, "id: ", f.ID)
	b = appendField(b, "event: ", f.Event)
	b = appendField(b, "data: ", f.Data)

	return append(b, '\n')
}

func appendField[T string | []byte](b []byte, name string, value T) []byte {
	if len(value) == 0 {
		return b
	}

	return append(append(append(b, name...), value...), '\n')
}

// FrameOf encodes an item.
func FrameOf(x Item) Frame {
	f := Frame{ID: string(x.Cursor), Event: string(x.Type)}

	switch x.Type {
	case stream.Event:
		f.Event, f.Data = "", DataLine(x.Event)
	case stream.Gap:
		f.Data = fmt.Appendf(nil, `{"missed":%d}`, x.Missed)
	case stream.Reset:
		f.Data = []byte("{}") // browsers drop an event without data
	}

	return f
}

// Item decodes a frame, and reports false if it is no item.
func (f Frame) Item() (Item, bool) {
	x := Item{Type: stream.Type(f.Event), Cursor: stream.Cursor(f.ID)}

	if f.Event == "" {
		x.Type, x.Event = stream.Event, f.Data

		return x, f.Data != nil
	}

	if x.Type == stream.Gap {
		_ = json.Unmarshal(f.Data, &x) // still report the gap if the number of missed events is unreadable
	}

	return x, x.Type == stream.Gap || x.Type == stream.Reset
}

// ReadFrames yields the complete frames that a node sends, and an empty one for each heartbeat.
// A line over the limit ends it with [bufio.ErrTooLong].
func ReadFrames(r io.Reader, maxLine int) iter.Seq2[Frame, error] {
	return func(yield func(Frame, error) bool) {
		var f Frame

		lines := bufio.NewScanner(r)
		lines.Buffer(nil, maxLine)

		for lines.Scan() {
			name, value, _ := bytes.Cut(lines.Bytes(), []byte(": "))

			switch {
			case string(name) == "id":
				f.ID = string(value)
			case string(name) == "event":
				f.Event = string(value)
			case string(name) == "data":
				f.Data = bytes.Clone(value)
			case len(lines.Bytes()) == 0:
				if !yield(f, nil) {
					return
				}

				f = Frame{}
			}
		}

		if err := lines.Err(); err != nil {
			yield(Frame{}, err)
		}
	}
}
