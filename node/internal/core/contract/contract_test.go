package contract_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/contract"
)

type (
	one      struct{ Name string }
	renamed  struct{ Title string }
	replaced struct{ Amount int }
	two      struct {
		Name   string
		Amount int
	}
)

// offering returns the contract of a release with the handler cart.add, and the given schemas.
func offering(t *testing.T, schemas ...schema.Schema) *contract.Contract {
	t.Helper()

	all, err := schema.NewRegistry(append(schemas, schema.MustDefine[one]("cart", 1))...)
	if err != nil {
		t.Fatal(err)
	}

	return contract.New("1.0.0", map[string]schema.Version{"cart.add": 0}, all.Manifests(), contract.StepsOf(all))
}

func same(n int) (int, error) { return n, nil }

func TestGapsFollowTheSteps(t *testing.T) {
	t.Parallel()

	add := schema.Lens(1, "Add.", schema.Add("Amount", 0))

	for _, name := range []string{"cart.add", "cart.add.reply"} {
		first, added := schema.MustDefine[one](name, 1), schema.MustDefine[two](name, 2, add)
		dropped := schema.MustDefine[replaced](name, 3, add, schema.Lens(2, "Drop.", schema.Drop("Name", "")))
		guarded := schema.MustDefine[two](name, 2, schema.Lens(1, "Add.", schema.Add("Amount", 0), schema.Convert("Amount", same, same)))
		converted := schema.MustDefine[two](name, 3, add, schema.Lens(2, "Convert.", schema.Convert("Amount", same, same)))
		fields := contract.Gap{name: contract.Fields}

		for edit, c := range map[string]struct {
			old, next     *contract.Contract
			adds, removes contract.Gap
		}{
			"none":          {offering(t, added), offering(t, added), nil, nil},
			"rename":        {offering(t, first), offering(t, schema.MustDefine[renamed](name, 2, schema.Lens(1, "Rename.", schema.Rename("Name", "Title")))), nil, nil},
			"add":           {offering(t, first), offering(t, added), fields, nil},
			"add and guard": {offering(t, first), offering(t, guarded), fields, nil},
			"convert":       {offering(t, added), offering(t, converted), fields, fields},
			"drop":          {offering(t, added), offering(t, dropped), nil, fields},
			"add and drop":  {offering(t, first), offering(t, dropped), fields, fields},
			"first content": {offering(t), offering(t, first), fields, nil},
		} {
			if adds, removes := c.next.Beyond(c.old), c.old.Beyond(c.next); !maps.Equal(adds, c.adds) || !maps.Equal(removes, c.removes) {
				t.Errorf("%s of %s adds %v and removes %v, want %v and %v", edit, name, adds, removes, c.adds, c.removes)
			}
		}
	}
}

func TestNewHandlerIsNamedWithoutItsReply(t *testing.T) {
	t.Parallel()

	next := offering(t, schema.MustDefine[one]("cart.add", 1), schema.MustDefine[one]("cart.star", 1), schema.MustDefine[one]("cart.star.reply", 1))

	if got, want := next.Beyond(offering(t)).Describe(), []string{"cart.star", "fields of cart.add"}; !slices.Equal(got, want) {
		t.Errorf("Describe() = %q, want %q", got, want)
	}
}
