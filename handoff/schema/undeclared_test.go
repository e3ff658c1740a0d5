package schema_test

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
)

// A place, and what may happen to it without a word.
type (
	spot struct {
		Name string
		At   [2]float64 // latitude, longitude
		Size int32      // metres
		Open bool
	}

	spotAdded struct {
		Name string
		At   [2]float64
		Size int32
		Open bool
		Note string
	}
	spotRemoved struct {
		Name string
		At   [2]float64
		Size int32
	}
	spotRenamed struct {
		Title string
		At    [2]float64
		Size  int32
		Open  bool
	}
	spotRetyped struct {
		Name string
		At   [2]float64
		Size int64
		Open bool
	}
	spotRetagged struct {
		Name string `msgpack:"name"`
		At   [2]float64
		Size int32
		Open bool
	}
	spotOmitted struct {
		Name string `msgpack:",omitempty"`
		At   [2]float64
		Size int32
		Open bool
	}
	spotLonger struct {
		Name string
		At   [3]float64
		Size int32
		Open bool
	}
	placeAsArray struct {
		_msgpack struct{} `msgpack:",as_array"` //nolint:unused // the tag is what counts
		Name     string
		At       [2]float64
		Size     int32
		Open     bool
	}

	// These two have the same shape: field order and units are not encoded.
	spotReordered struct {
		Open bool
		Size int32
		Name string
		At   [2]float64
	}
	placeInFeet struct {
		Name string
		At   [2]float64 // longitude, latitude
		Size int32      // feet
		Open bool
	}
)

// An undeclared change is detected: by Define if the version is new, and otherwise before anything moves.
func TestUndeclaredChanges(t *testing.T) {
	changed[spotAdded](t, `add schema.Add("Note", "")`)
	changed[spotRemoved](t, `add schema.Drop("Open", false)`)
	changed[spotRenamed](t, `add schema.Rename("Name", "Title")`)
	changed[spotRetyped](t, `add schema.Widen[int32, int64]("Size")`)
	changed[spotRetagged](t, `add schema.Rename("Name", "name")`)
	changed[spotOmitted](t, "changed its omitempty option without an op: restore the tag, or add schema.Convert")
	changed[spotLonger](t, `add schema.Convert("At", func([2]float64) ([3]float64, error)`)

	if _, err := schema.Define[placeAsArray]("place", 1); err == nil {
		t.Error("a struct by places is accepted: two fields could change theirs")
	}

	changed[spotReordered](t, "")
	changed[placeInFeet](t, "")
}

// changed defines T as the next version of a place without any ops, and as the same version. The line is the
// expected suggestion, or "" if the change is undetectable.
func changed[T any](t *testing.T, line string) {
	t.Helper()

	_, err := schema.Define[T]("place", 2, schema.Was[spot](1), schema.Lens(1, "A note."))
	if (line == "" && err != nil) || (line != "" && (err == nil || !strings.Contains(err.Error(), line))) {
		t.Errorf("Define[%T] = %v, want an error with %q", *new(T), err, line)
	}

	want := schema.VerdictDiverged
	if line == "" {
		want = schema.VerdictPassThrough
	}

	then, now := schema.MustDefine[spot]("place", 1), schema.MustDefine[T]("place", 1)
	if p := now.Plan(then.Manifest()); p.Verdict != want {
		t.Errorf("%T at the same version: %s, want %s", *new(T), p, want)
	}
}
