package codec

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/segue-cluster/segue/handoff/schema"
)

// MarkCritical names fields of the message whose values [Schema.Downgrade] must not lose. The
// schema is nil for a message without content.
func (s *Schema) MarkCritical(fields []string) error {
	if s == nil || s.Head() == s.Oldest {
		return errors.New("it has only one version; declare the step that adds the field with node.MessageSteps")
	}

	// A release in which the message has no fields has no schema for it, and runs the handler without reading the
	// body.
	if s.wasEmpty {
		return errors.New("its first version has no fields, so a release with that version ignores all of them; add a new message instead")
	}

	t := reflect.TypeOf(s.New()).Elem()
	if t.Kind() != reflect.Struct {
		return fmt.Errorf("%v is not a struct", t)
	}

	for _, name := range fields {
		f, ok := t.FieldByName(name)
		if !ok || !f.IsExported() || f.Tag.Get("msgpack") == "-" {
			return fmt.Errorf("%v has no encoded field %q; use the field's Go name", t, name)
		}

		s.critical = append(s.critical, f)
	}

	return nil
}

// checkCritical returns an error if a critical field differs between two encodings of a message.
func (s *Schema) checkCritical(original []byte, from schema.Version, converted []byte, to schema.Version) error {
	if len(s.critical) == 0 {
		return nil
	}

	sent, err := s.DecodeFrom(nil, original, from)
	if err != nil {
		return err
	}

	received, err := s.DecodeFrom(nil, converted, to)
	if err != nil {
		return err
	}

	for _, f := range s.critical {
		if !reflect.DeepEqual(valueOf(sent, f), valueOf(received, f)) {
			return fmt.Errorf("field %s would be lost, and must not be ignored", f.Name)
		}
	}

	return nil
}

// valueOf returns a field of the struct that message points to, or nil if it is zero or empty.
func valueOf(message any, f reflect.StructField) any {
	v, err := reflect.ValueOf(message).Elem().FieldByIndexErr(f.Index) // fails at an embedded nil pointer
	if err != nil || v.IsZero() || ((v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0) {
		return nil
	}

	return v.Interface()
}
