package main

import (
	"maps"
	"math"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

// value is the state of a key: a string or a Redis hash. The fields of a hash are in a [section.Map], so only
// changed fields are sent to the mirror, and a hash of any size stays available while it moves.
type value struct {
	Type    string // [text] or [hash]; "" if the key does not exist
	Text    []byte
	Fields  section.Map[string, []byte]
	Expires int64 // Unix milliseconds, 0 for never
}

// Messages that change a value. Times are in milliseconds.
type (
	set struct {
		Text []byte
		Only string // "NX": if there is no value, "XX": if there is one
		For  int64  // time to live; 0 for no expiry
	}
	extend struct{ Text []byte }
	add    struct {
		Field string // hash field, or "" for a string
		By    int64
	}
	addField add                 // increments a hash field, even one named ""
	expire   struct{ For int64 } // time to live; 0 removes the expiry, and a negative time deletes the key
	expired  struct{}
	remove   struct{}
	put      struct{ Fields map[string][]byte }
	drop     struct{ Fields []string }
)

// Queries.
type (
	look  struct{}
	field struct{ Name string }
)

// reply is the reply type of all messages.
type reply struct {
	Fault  string // error for the client; if set, nothing was changed
	Type   string
	Text   []byte
	N      int64
	OK     bool
	Fields map[string][]byte
	For    int64 // remaining time to live; 0 for no expiry
}

// Types of values.
const (
	text = "string"
	hash = "hash"
)

const (
	wrongType = "WRONGTYPE Operation against a key holding the wrong kind of value"
	noInteger = "ERR value is not an integer or out of range"
	overflow  = "ERR increment or decrement would overflow"
)

// maxTimer bounds one timer, in milliseconds. A time.Duration overflows after 292 years.
const maxTimer = 365 * 24 * 60 * 60 * 1000

var values = schema.MustDefine[value]("key", 1)

// The handles of the messages.
var (
	Set      = node.Declare[set, reply](values, "set")
	Extend   = node.Declare[extend, reply](values, "extend")
	Add      = node.Declare[add, reply](values, "add")
	AddField = node.Declare[addField, reply](values, "add-field")
	Put      = node.Declare[put, reply](values, "put")
	Drop     = node.Declare[drop, reply](values, "drop")
	Expire   = node.Declare[expire, reply](values, "expire")
	Expired  = node.Declare[expired, reply](values, "expired")
	Remove   = node.Declare[remove, reply](values, "remove")
	Look     = node.DeclareQuery[look, reply](values, "look")
	Field    = node.DeclareQuery[field, reply](values, "field")
	All      = node.DeclareQuery[struct{}, reply](values, "all")
)

// valueKind defines a kind with one process per key. A mirror preserves the value if its node crashes.
func valueKind() node.Kind {
	return node.NewKind(values, node.Mirrors(1),
		Set.On(current(handleSet)),
		Extend.On(current(handleExtend)),
		Add.On(current(func(t *node.Turn, v *value, m add) (reply, error) { return v.increment(t, m, m.Field != "") })),
		AddField.On(current(func(t *node.Turn, v *value, m addField) (reply, error) { return v.increment(t, add(m), true) })),
		Put.On(current(handlePut)),
		Drop.On(current(handleDrop)),
		Expire.On(current(handleExpire)),
		Expired.On(current(func(t *node.Turn, v *value, _ expired) (reply, error) { return v.done(t, reply{}, v.arm(t)) })),
		Remove.On(current(func(t *node.Turn, v *value, _ remove) (reply, error) { t.End(); return reply{OK: v.Type != ""}, nil })),
		Look.On(visible(handleLook)),
		Field.On(visible(handleField)),
		All.On(visible(func(_ *node.Turn, v *value, _ struct{}) (reply, error) {
			return reply{Type: v.Type, Fields: maps.Collect(v.Fields.All())}, nil
		})),
	)
}

type handler[M any] = func(t *node.Turn, v *value, m M) (reply, error)

// current clears an expired value before a change, because its timer may fire late.
func current[M any](handle handler[M]) handler[M] {
	return func(t *node.Turn, v *value, m M) (reply, error) {
		if v.expired(t) {
			*v = value{}
		}

		return handle(t, v, m)
	}
}

// visible hides an expired value from a query.
func visible[M any](handle handler[M]) handler[M] {
	return func(t *node.Turn, v *value, m M) (reply, error) {
		if v.expired(t) {
			return reply{}, nil
		}

		return handle(t, v, m)
	}
}

func (v *value) expired(t *node.Turn) bool { return v.Expires != 0 && v.Expires <= t.Now().UnixMilli() }

func handleSet(t *node.Turn, v *value, m set) (reply, error) {
	if (m.Only == "NX" && v.Type != "") || (m.Only == "XX" && v.Type == "") {
		return v.done(t, reply{})
	}

	*v = value{Type: text, Text: m.Text}

	return v.done(t, reply{OK: true}, v.keep(t, m.For))
}

func handleExtend(t *node.Turn, v *value, m extend) (reply, error) {
	if !v.become(text) {
		return reply{Fault: wrongType}, nil
	}

	v.Text = append(v.Text, m.Text...)

	return v.done(t, reply{N: int64(len(v.Text))})
}

func (v *value) increment(t *node.Turn, m add, inHash bool) (reply, error) {
	kind := text
	before := v.Text
	exists := v.Type != ""
	invalid := noInteger
	if inHash {
		kind, invalid = hash, "ERR hash value is not an integer"
		before, exists = v.Fields.Get(m.Field)
	}

	n, valid := parseInt(before)
	sum := n + m.By

	switch {
	case v.Type != "" && v.Type != kind:
		return reply{Fault: wrongType}, nil
	case exists && !valid:
		return reply{Fault: invalid}, nil
	case (sum < n) != (m.By < 0):
		return reply{Fault: overflow}, nil
	}

	v.Type = kind

	if digits := strconv.AppendInt(nil, sum, 10); inHash {
		v.Fields.Set(m.Field, digits)
	} else {
		v.Text = digits
	}

	return v.done(t, reply{N: sum})
}

func handlePut(t *node.Turn, v *value, m put) (reply, error) {
	if !v.become(hash) {
		return reply{Fault: wrongType}, nil
	}

	before := v.Fields.Len()
	for name, text := range m.Fields {
		v.Fields.Set(name, text)
	}

	return v.done(t, reply{N: int64(v.Fields.Len() - before)})
}

func handleDrop(t *node.Turn, v *value, m drop) (reply, error) {
	if v.Type == text {
		return reply{Fault: wrongType}, nil
	}

	before := v.Fields.Len()
	for _, name := range m.Fields {
		v.Fields.Delete(name)
	}

	if v.Fields.Len() == 0 {
		v.Type = ""
	}

	return v.done(t, reply{N: int64(before - v.Fields.Len())})
}

func handleExpire(t *node.Turn, v *value, m expire) (reply, error) {
	r := reply{OK: v.Type != "" && (m.For != 0 || v.Expires != 0)}
	if m.For < 0 {
		v.Type = ""
	}

	return v.done(t, r, v.keep(t, m.For))
}

func handleLook(t *node.Turn, v *value, _ look) (reply, error) {
	r := reply{Type: v.Type, Text: v.Text, N: int64(v.Fields.Len())}
	if v.Expires != 0 {
		r.For = max(v.Expires-t.Now().UnixMilli(), 1)
	}

	return r, nil
}

func handleField(_ *node.Turn, v *value, m field) (reply, error) {
	text, ok := v.Fields.Get(m.Name)

	return reply{Type: v.Type, Text: text, OK: ok}, nil
}

// become sets the type of a new value, and reports whether the value has that type.
func (v *value) become(kind string) bool {
	if v.Type == "" {
		v.Type = kind
	}

	return v.Type == kind
}

// keep sets the value's time to live. The timer is part of the process, and moves with it.
func (v *value) keep(t *node.Turn, ms int64) error {
	v.Expires = 0
	if ms > 0 && v.Type != "" {
		now := t.Now().UnixMilli()
		v.Expires = now + min(ms, math.MaxInt64-now)
	}

	return v.arm(t)
}

// arm sets the timer for v.Expires. A timer that fires early, because of [maxTimer], is set again.
func (v *value) arm(t *node.Turn) error {
	if v.Expires == 0 {
		t.Cancel("expire")

		return nil
	}

	return Expired.After(t, v, "expire", time.Duration(min(v.Expires-t.Now().UnixMilli(), maxTimer))*time.Millisecond, expired{})
}

// done returns the result of a turn, and ends the process if the key has no value.
func (v *value) done(t *node.Turn, r reply, errs ...error) (reply, error) {
	if v.Type == "" {
		t.End()
	}

	for _, err := range errs {
		if err != nil {
			return r, err
		}
	}

	return r, nil
}
