package node

import (
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A released node refuses a request with a field that it does not know. Golden messages miss such a field if it has omitempty.
func TestRequestsHaveOnlyListedFields(t *testing.T) {
	t.Parallel()

	const list = "testdata/requests.txt"

	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}

	fields := map[reflect.Type]string{}
	for _, request := range newFullNode(t).core.Mux.Requests() {
		collectFields(fields, request)
	}

	got := slices.DeleteFunc(slices.Sorted(maps.Values(fields)), func(line string) bool { return !strings.Contains(line, " ") })
	if diff := cmp.Diff(strings.Split(strings.TrimSpace(string(text)), "\n"), got); diff != "" {
		t.Errorf("the requests differ from %s; list a new field once its sender withholds it from released nodes or handles "+
			"their refusal (-listed +found):\n%s", list, diff)
	}
}

// collectFields describes each struct that a type contains by its name and the wire names of its fields.
func collectFields(fields map[reflect.Type]string, typ reflect.Type) {
	if kind := typ.Kind(); kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Array || kind == reflect.Map {
		collectFields(fields, typ.Elem())
	}

	if _, seen := fields[typ]; seen || typ.Kind() != reflect.Struct || typ.Size() == 0 {
		return
	}

	fields[typ] = typ.String()

	for field := range typ.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("msgpack"), ",")
		if name == "-" || (!field.IsExported() && !field.Anonymous) {
			continue
		}

		if name == "" {
			name = field.Name
		}

		fields[typ] += " " + name
		collectFields(fields, field.Type)
	}
}
