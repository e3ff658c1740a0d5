package codec

import (
	"reflect"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

// Offer is [Schema.Downgrade] for a message that is about to run. If it would lose a value, drop decides, unless it is nil.
// Version 0 is that of an owner that expects no content, and ignores the message as it is.
func (s *Schema) Offer(b *handoff.Body, to schema.Version, drop func(message string) error) error {
	converted := *b

	if to != 0 {
		if err := s.Downgrade(&converted, to); err != nil {
			return err
		}
	}

	if drop != nil && s.Loses(b, to) {
		if err := drop(s.Name()); err != nil {
			return err
		}
	}

	*b = converted

	return nil
}

// Loses reports whether a message has a value that an older version cannot hold. Version 0 has no content.
func (s *Schema) Loses(b *handoff.Body, to schema.Version) bool {
	from := schema.Version(b.Version)
	if s == nil || b.Codec != handoff.CodecMsgpack || from <= to || from > s.Head() {
		return false
	}

	sent, err := s.DecodeFrom(nil, b.Bytes, from)
	if err != nil {
		return false // its receiver reports that
	}

	received := s.New()

	if to != 0 {
		converted, err := s.Migrate(nil, b.Bytes, from, to)
		if err == nil {
			received, err = s.DecodeFrom(nil, converted, to)
		}

		if err != nil {
			return true
		}
	}

	t := reflect.TypeOf(sent).Elem()
	if t.Kind() != reflect.Struct {
		return !reflect.DeepEqual(sent, received)
	}

	for _, f := range reflect.VisibleFields(t) {
		if f.IsExported() && !reflect.DeepEqual(valueOf(sent, f), valueOf(received, f)) {
			return true
		}
	}

	return false
}
