package answers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
)

// The roots of field paths.
const (
	fieldReply  = "reply"
	fieldError  = "error"
	fieldState  = "state"
	fieldTimers = "timers"
	fieldSends  = "sends"
	fieldEnded  = "ended"
)

// An Outcome is what a handler did to a copy of a process. It is wire.
type Outcome struct {
	Skipped string `msgpack:"k,omitempty"` // why the handler cannot be compared; the other fields are then empty
	// Error classifies a failure: by its declared codes, or as [Undeclared], [Panic] or [Timeout].
	Error  string   `msgpack:"e,omitempty"`
	Detail string   `msgpack:"d,omitempty"` // its text, which is not compared
	Reply  Value    `msgpack:"r"`
	State  Value    `msgpack:"s"` // after a write
	Ended  bool     `msgpack:"n,omitempty"`
	Timers []Effect `msgpack:"t,omitempty"` // set or canceled
	Sends  []Effect `msgpack:"o,omitempty"`
}

// Classes of [Outcome].Error.
const (
	Undeclared = "error"
	Panic      = "panic"
	Timeout    = "timeout"
)

// A Value is a state, reply or message in the newest version that both releases have. It is wire.
type Value struct {
	Schema  schema.Schema  `msgpack:"-"` // nil without content, and in the outcome of a peer
	Version schema.Version `msgpack:"v,omitempty"`
	Bytes   []byte         `msgpack:"b,omitempty"`
	Failure string         `msgpack:"f,omitempty"` // why it has no such encoding
}

// An Effect is a timer or a sent message. It is wire.
type Effect struct {
	Target  string `msgpack:"t"` // the timer's ID or the receiver's address
	Handler string `msgpack:"h"` // "" for a canceled timer
	After   int64  `msgpack:"a"` // nanoseconds
	Period  int64  `msgpack:"p"`
	Message Value  `msgpack:"m"`
}

// Size estimates the encoded size in bytes.
func (o *Outcome) Size() int {
	const overhead = 64

	size := overhead + len(o.Skipped) + len(o.Detail) + o.Reply.size() + o.State.size()
	for _, e := range slices.Concat(o.Timers, o.Sends) {
		size += overhead + len(e.Target) + len(e.Handler) + e.Message.size()
	}

	return size
}

func (v *Value) size() int { return len(v.Bytes) + len(v.Failure) }

// A Diff is a field in which two outcomes differ.
type Diff struct {
	Field  string
	Values func() (a, b string)
}

// Compare returns the fields in which another outcome differs from a local one. If they fail in
// different ways, that is the only difference.
func Compare(local, other *Outcome) []Diff {
	var d diffs

	if local.Error != other.Error {
		d.add(fieldError, func() (a, b string) { return local.errorText(), other.errorText() })

		return d
	}

	d.value(fieldReply, &local.Reply, &other.Reply)
	d.effects(fieldSends, "to", local.Sends, other.Sends)
	scalar(&d, fieldEnded, local.Ended, other.Ended)

	if local.Ended == other.Ended {
		d.value(fieldState, &local.State, &other.State)
		d.effects(fieldTimers, "id", local.Timers, other.Timers)
	}

	return d
}

func (o *Outcome) errorText() string {
	if o.Error == "" {
		return "no error"
	}

	return o.Error + ": " + o.Detail
}

type diffs []Diff

func (d *diffs) add(field string, values func() (a, b string)) {
	if !slices.ContainsFunc(*d, func(x Diff) bool { return x.Field == field }) {
		*d = append(*d, Diff{field, values})
	}
}

func scalar[T comparable](d *diffs, field string, a, b T) {
	if a != b {
		d.add(field, func() (string, string) { return fmt.Sprint(a), fmt.Sprint(b) })
	}
}

func (d *diffs) value(root string, local, other *Value) {
	switch {
	case local.Schema == nil, local.Failure != "" && other.Failure != "":
	case local.Failure != "" || other.Failure != "" || local.Version != other.Version:
		d.add(root, func() (a, b string) { return local.describe(), other.describe() })
	default:
		for _, m := range schema.Mismatches(local.Schema, local.Version, local.Bytes, other.Bytes) {
			if m.Path == "" || m.Path[0] == '[' {
				d.add(root+m.Path, m.Values)
			} else {
				d.add(root+"."+m.Path, m.Values)
			}
		}
	}
}

func (v *Value) describe() string {
	if v.Failure != "" {
		return v.Failure
	}

	return fmt.Sprintf("a value of version %d", v.Version)
}

func (d *diffs) effects(root, target string, local, other []Effect) {
	if !slices.EqualFunc(local, other, func(a, b Effect) bool { return a.Handler == b.Handler }) {
		d.add(root, func() (a, b string) { return listEffects(local), listEffects(other) })

		return
	}

	for i := range local {
		a, b := &local[i], &other[i]
		scalar(d, root+"[]."+target, a.Target, b.Target)
		scalar(d, root+"[].after", time.Duration(a.After), time.Duration(b.After))
		scalar(d, root+"[].period", time.Duration(a.Period), time.Duration(b.Period))
		d.value(root+"[].message", &a.Message, &b.Message)
	}
}

func listEffects(list []Effect) string {
	texts := make([]string, len(list))

	for i, e := range list {
		texts[i] = cmp.Or(e.Handler, "cancel") + " " + e.Target
	}

	return "[" + strings.Join(texts, ", ") + "]"
}

// Covers reports whether a field is the path itself or lies within it.
func Covers(path, field string) bool {
	rest, ok := strings.CutPrefix(field, path)

	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

// CheckField returns an error unless a path begins with a part of an outcome.
func CheckField(path string) error {
	roots := []string{fieldReply, fieldError, fieldState, fieldTimers, fieldSends, fieldEnded}
	if slices.ContainsFunc(roots, func(root string) bool { return Covers(root, path) }) {
		return nil
	}

	return fmt.Errorf(`field %q must begin with one of %s, as in "reply.Total"`, path, strings.Join(roots, ", "))
}
