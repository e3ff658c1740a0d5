package answers

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// An Aspect is a way in which a field can differ. All but the first apply only to collections.
type Aspect uint8

// The aspects.
const (
	Content Aspect = iota // the field's value or length; within a collection, the multiset of its values
	Keys                  // the keys of a map
	Order                 // only the order of the elements
	Pairing               // the same values belong to other elements or keys
)

// A Diff is a field in which two outcomes differ.
type Diff struct {
	Field    string
	Aspect   Aspect
	Elements int // number of affected elements of a collection, or 0 if they are not counted
	Values   func() (a, b string)
}

// In reports whether a list has this difference, to at least the same extent.
func (d Diff) In(list []Diff) bool {
	return slices.ContainsFunc(list, func(o Diff) bool {
		return o.Field == d.Field && o.Aspect == d.Aspect && o.Elements >= d.Elements
	})
}

// NoiseField returns the name under which d is reported if it is noise, that is, if it also occurs between runs of
// one release. Varying keys or order get a suffix, so that the field's values do not count as noise too.
func (d Diff) NoiseField() string {
	switch d.Aspect {
	case Keys:
		return d.Field + " (keys)"
	case Order, Pairing:
		return d.Field + " (order)"
	case Content:
	}

	return d.Field
}

// Compare returns the fields in which another outcome differs from a local one. If their classes of error differ,
// it returns only that difference.
func Compare(local, other *Outcome) []Diff {
	if local.Error != other.Error {
		field := fieldError
		if other.Error == Panic {
			field = fieldPanic
		}

		return []Diff{{Field: field, Values: func() (a, b string) { return local.errorText(), other.errorText() }}}
	}

	var d diffs

	if local.Status != other.Status {
		d.add(Diff{
			Field:  fieldError + ".status",
			Values: func() (a, b string) { return strconv.Itoa(local.Status), strconv.Itoa(other.Status) },
		})
	}

	if !other.Reply.empty() {
		d.value(fieldReply, &local.Reply, &other.Reply)
	}

	d.effects(fieldSends, "to", local.Sends, other.Sends)

	if local.Ended != other.Ended {
		d.add(Diff{
			Field:  fieldEnded,
			Values: func() (a, b string) { return strconv.FormatBool(local.Ended), strconv.FormatBool(other.Ended) },
		})

		return d
	}

	d.value(fieldState, &local.State, &other.State)
	d.effects(fieldTimers, "id", local.Timers, other.Timers)

	return d
}

func (o *Outcome) errorText() string {
	if o.Error == "" {
		return "no error"
	}

	return o.Error + ": " + o.Detail
}

type diffs []Diff

func (d *diffs) add(diff Diff) {
	if !diff.In(*d) {
		*d = append(*d, diff)
	}
}

func (d *diffs) value(root string, local, other *Value) {
	switch {
	case local.Schema == nil, local.same(other):
	case local.Failure != "" || other.Failure != "" || local.Version != other.Version:
		d.add(Diff{Field: root, Values: func() (a, b string) { return local.describe(), other.describe() }})
	default:
		l := sharedLayout(root, local, other)
		d.parts(l.split(local.Bytes), l.split(other.Bytes))
	}
}

// sharedLayout returns the layout of the fields that a value has in both releases.
func sharedLayout(root string, local, other *Value) *layout {
	l := layoutOf(root, local.Schema, local.Version)
	for _, path := range slices.Concat(local.Dropped, other.Dropped) {
		l.remove(root + "." + path)
	}

	return l
}

// same reports whether two values have the same encoding, or both failed to encode.
func (v *Value) same(o *Value) bool {
	if v.Failure != "" || o.Failure != "" {
		return v.Failure != "" && o.Failure != ""
	}

	return v.Version == o.Version && bytes.Equal(v.Bytes, o.Bytes)
}

func (v *Value) describe() string {
	if v.Failure != "" {
		return v.Failure
	}

	return fmt.Sprintf("a value of version %d", v.Version)
}

// parts compares two values that are not nested in a list or map.
func (d *diffs) parts(a, b *part) {
	switch {
	case bytes.Equal(a.raw, b.raw):
	case a.form == formCollection && b.form == formCollection:
		d.collections(a, b)
	case compareHeads(a, b) != 0:
		d.add(Diff{Field: a.path, Values: pair{a, b}.values})
	default:
		for i := range a.parts {
			d.parts(a.parts[i], b.parts[i])
		}
	}
}

func (d *diffs) effects(root, target string, local, other []Effect) {
	same := slices.EqualFunc(local, other, func(a, b Effect) bool {
		return a.Handler == b.Handler && a.Target == b.Target && a.After == b.After && a.Period == b.Period && a.Message.same(&b.Message)
	})
	if same {
		return
	}

	l := effectsLayout{root: root, target: target, messages: map[string]*layout{}}

	for i := range local {
		m, name := &local[i].Message, l.messageName(&local[i])
		if _, done := l.messages[name]; done || m.Schema == nil {
			continue
		}

		switch j := slices.IndexFunc(other, func(e Effect) bool { return l.messageName(&e) == name }); {
		case j < 0:
			l.messages[name] = sharedLayout(root+"[].message", m, m)
		case other[j].Message.empty():
			l.messages[name] = nil
		default:
			l.messages[name] = sharedLayout(root+"[].message", m, &other[j].Message)
		}
	}

	d.collections(l.split(local), l.split(other))
}

// An effectsLayout turns timers or sent messages into a collection.
type effectsLayout struct {
	root, target string             // field names of the list and of an effect's Target, such as "sends" and "to"
	messages     map[string]*layout // by messageName; nil for a message that has no fields in one release
}

func (l *effectsLayout) messageName(e *Effect) string {
	if l.root == fieldTimers {
		return e.Handler
	}

	return e.receiverKind() + "." + e.Handler
}

func (l *effectsLayout) split(list []Effect) *part {
	all := &part{path: l.root, form: formCollection}
	texts := make([]string, len(list))

	for i := range list {
		e := &list[i]
		handler := cmp.Or(e.Handler, "cancel")
		texts[i] = handler + " " + e.Target

		message := &part{path: l.root + "[].message"}
		if m := l.messages[l.messageName(e)]; m != nil {
			message = m.split(e.Message.Bytes)
		}

		all.parts = append(all.parts, &part{path: l.root + "[]", form: formStruct, parts: []*part{
			// The handler has the path of the list, so another handler is reported as a difference of the whole
			// list.
			{path: l.root, text: handler, raw: []byte(e.Handler)},
			{path: l.root + "[]." + l.target, text: e.Target},
			{path: l.root + "[].after", text: time.Duration(e.After).String()},
			{path: l.root + "[].period", text: time.Duration(e.Period).String()},
			message,
		}})
	}

	all.text = "[" + strings.Join(texts, ", ") + "]"

	return all
}
