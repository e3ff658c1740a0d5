package statejson

import (
	"reflect"
	"time"
)

// zoneAt refers to the time at a place of the view. JSON has only the offset of a time, and not its location.
func zoneAt(at place) reference {
	return reference{typ: reflect.TypeFor[time.Location](), text: at.String()}
}

func (w *viewer) rememberZone(v reflect.Value, at place) {
	if t, ok := reflect.TypeAssert[*time.Time](v.Addr()); ok && t.Location() != time.UTC {
		w.remember(zoneAt(at), original{value: v})
	}
}

// restoreZone gives a time the location of the time that it replaces, if that location has the offset that was written.
func (e *editor) restoreZone(text raw, v reflect.Value, at place) {
	t, ok := reflect.TypeAssert[*time.Time](v.Addr())
	if !ok || t.IsZero() {
		return
	}

	replaced, zoned := e.view.originals[zoneAt(at)]
	_, shown := e.view.originals[reference{typ: v.Type(), text: string(text)}]

	if !zoned || (shown && at.positional) { // a list element that has only shifted keeps its own location
		return
	}

	placed := t.In(replaced.value.Interface().(time.Time).Location())
	_, want := t.Zone()

	if _, offset := placed.Zone(); offset == want {
		*t = placed
	}
}
