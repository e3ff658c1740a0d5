package schematest

import (
	"reflect"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/stateprobe"
)

// report passes the schemas to "segue state freeze".
func report(release string, schemas []schema.Schema) error {
	list := make([]stateprobe.Schema, len(schemas))

	for i, s := range schemas {
		list[i] = stateprobe.Schema{
			Name: s.Name(), Type: stateprobe.TypeOf(reflect.TypeOf(s.New()).Elem()), Head: uint32(s.Head()), Shapes: map[uint32]string{},
		}

		for _, r := range schema.History(s) {
			list[i].Shapes[uint32(r.Version)] = r.Shape.String()
		}
	}

	return stateprobe.Write(release, list, refusal(schemas))
}
