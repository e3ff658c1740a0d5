package deadletter

import (
	"slices"
	"strings"

	"github.com/segue-cluster/segue/internal/text/scrub"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// A Filter selects dead letters. Its zero value selects all. It is part of the wire format.
type Filter struct {
	Prefix   string   `msgpack:"p,omitempty"` // prefix of the sender's address
	From     string   `msgpack:"f,omitempty"` // lowest sender address
	Messages []string `msgpack:"m,omitempty"` // any of these, as NAME or as KIND/NAME of the receiver
	Reason   string   `msgpack:"r,omitempty"` // substring of the failure reason
	// Withhold keeps Reason from matching the text of a panic. That text may quote state that the caller must not
	// see, and repeated searches could reveal it character by character.
	Withhold bool `msgpack:"w,omitempty"`
}

// Sender reports whether f may select letters of a process.
func (f *Filter) Sender(address string) bool {
	return address >= f.From && strings.HasPrefix(address, f.Prefix)
}

// Failure reports whether f selects a message that has failed for a reason.
func (f *Filter) Failure(receiver, message, reason string) bool {
	if f.Withhold {
		reason = scrub.Panics.Text(reason)
	}

	kind, _, _ := strings.Cut(receiver, "/")
	named := len(f.Messages) == 0 || slices.Contains(f.Messages, message) || slices.Contains(f.Messages, kind+"/"+message)

	return named && strings.Contains(reason, f.Reason)
}

// Select decodes the dead letters of one sender, and returns those whose message and reason f selects. The caller
// has checked the sender.
func (f *Filter) Select(encoded []byte) ([]image.DeadLetter, error) {
	letters, err := image.DecodeDeadLetters(encoded)

	return slices.DeleteFunc(letters, func(d image.DeadLetter) bool { return !f.Failure(d.To, d.Body.Name, d.Reason) }), err
}
