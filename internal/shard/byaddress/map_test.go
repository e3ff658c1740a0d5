package byaddress_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/byaddress"
)

// A Map behaves like a built-in map keyed by address.
func TestMap(t *testing.T) {
	t.Parallel()

	m, want := byaddress.Map[int]{}, map[segue.Address]int{}
	check := func(after string) {
		t.Helper()

		if d := cmp.Diff(want, maps.Collect(byaddress.All(m))); d != "" || m.Len() != len(want) {
			t.Errorf("after %s there are %d values, want %d:\n%s", after, m.Len(), len(want), d)
		}

		if d := cmp.Diff(slices.Sorted(maps.Values(want)), slices.Sorted(byaddress.Values(m))); d != "" {
			t.Errorf("after %s the values are others:\n%s", after, d)
		}
	}

	for i := range 100 {
		a := segue.Address{Kind: fmt.Sprint("kind-", i%3), Key: fmt.Sprint(i / 3)} // the same keys in each kind
		m.Set(a, -1)
		m.Set(a, i)

		want[a] = i
	}

	check("Set")

	here, absent := segue.Address{Kind: "kind-1", Key: "7"}, segue.Address{Kind: "kind-3", Key: "7"}
	if v, ok := m.Get(here); v != 22 || !ok {
		t.Errorf("Get(%s) = %d, %t, want 22, true", here, v, ok)
	}

	if v, ok := m.Get(absent); v != 0 || ok {
		t.Errorf("Get(%s) = %d, %t, want 0, false", absent, v, ok)
	}

	m.Delete(here)
	m.Delete(absent)
	delete(want, here)
	check("Delete")

	gone := func(a segue.Address, i int) bool { return a.Kind == "kind-0" || i > 20 }
	byaddress.DeleteFunc(m, gone)
	maps.DeleteFunc(want, gone)
	check("DeleteFunc")

	for range byaddress.All(m) { // the iterator honors break
		break
	}
}
