package node_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/node"
)

// The compiler builds the methods of a generic type again in each package that can reach it through fields, even unexported
// ones. Dozens of packages reach the parts of a node, so these must keep large generic types behind an interface.
func TestNodeReachesNoLargeGenericType(t *testing.T) {
	t.Parallel()

	remedies := map[string]string{"sync.HashTrieMap[": "use syncmap.Map", "btree.BTreeG[": "hide it behind an interface"}
	seen := map[reflect.Type]bool{}

	var visit func(typ reflect.Type, path string)

	visit = func(typ reflect.Type, path string) {
		if seen[typ] {
			return
		}

		seen[typ] = true

		for name, remedy := range remedies {
			if strings.HasPrefix(typ.String(), name) {
				t.Errorf("%s is a %v: %s", path, typ, remedy)
			}
		}

		switch typ.Kind() { //nolint:exhaustive // the other kinds hold no values of further types
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map, reflect.Chan:
			visit(typ.Elem(), path)
		case reflect.Struct:
			for field := range typ.Fields() {
				visit(field.Type, path+"."+field.Name)
			}
		}
	}

	visit(reflect.TypeFor[node.Node](), "Node")
}
