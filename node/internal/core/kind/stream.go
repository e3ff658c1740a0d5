package kind

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// A Stream is an event stream of a kind.
type Stream struct {
	Name      string
	Event     *codec.Schema
	Internal  bool // hidden from the gateway
	Retention eventlog.Retention
	Log       func(state any) eventlog.Reader // the state is a *S
}

// Stream returns the stream with a name, or nil. The kind may be nil.
func (k *Kind) Stream(name string) *Stream {
	if k == nil {
		return nil
	}

	for _, s := range k.Streams {
		if s.Name == name {
			return s
		}
	}

	return nil
}

// UnknownStream returns the error for a stream that is undefined, or hidden from its follower.
func UnknownStream(kind, name string) error {
	return fmt.Errorf("kind %s has no stream %q in this release, or it is internal: %w", kind, name, segue.ErrUnknownMessage)
}

// The messages of package presence.
const (
	PresenceRenewal = "segue-attach"
	PresenceTick    = image.PresenceTick
)

// CheckContainer returns an error unless field selects a container whose changes are tracked.
func CheckContainer[S, C any](k *Kind, field func(*S) *C) (err error) {
	if t := reflect.TypeFor[*S](); t != k.StateType {
		return fmt.Errorf("its field belongs to %v, but the state type is %v", t, k.StateType)
	}

	err = errors.New("its function must return the address of an exported, encoded field that is directly in the state")

	defer func() { _ = recover() }() // return err if field is nil or dereferences a nil pointer

	state := new(S)
	selected := field(state)

	for _, f := range reflect.VisibleFields(reflect.TypeFor[S]()) {
		name, _, _ := strings.Cut(f.Tag.Get("msgpack"), ",")
		if k.Layout == nil || !slices.Contains(k.Layout.Names(), cmp.Or(name, f.Name)) {
			continue
		}

		if reflect.ValueOf(state).Elem().FieldByIndex(f.Index).Addr().Interface() == any(selected) {
			return nil
		}
	}

	return err
}
