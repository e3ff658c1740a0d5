package schematest

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

type (
	counts   = map[string]int64
	untagged struct{ Kept counts }
	tagged   struct{ Kept, Tags counts }
	shelf    struct{ Items section.Map[string, tagged] }
)

func TestNilMapOfAnUpgradeIsFound(t *testing.T) {
	t.Parallel()

	lens := func(op schema.Op) schema.Part { return schema.Lens(1, "A note.", op) }
	define := func(step schema.Part) schema.Schema { return schema.MustDefine[tagged]("page", 2, step) }
	up := func(_ *schema.Ctx, u untagged) (tagged, error) { return tagged{Kept: u.Kept}, nil }
	down := func(_ *schema.Ctx, t tagged) (untagged, error) { return untagged{t.Kept}, nil }
	addNil := schema.Add("Tags", counts(nil))

	var filled shelf

	filled.Items.Set("a", tagged{})

	for name, tt := range map[string]struct {
		kind     schema.Schema
		version  schema.Version
		value    any
		declared []string
		want     string
	}{
		"nil":       {define(lens(addNil)), 2, &tagged{}, nil, "map Tags is nil"},
		"declared":  {define(lens(addNil)), 2, &tagged{}, []string{"Tags"}, "<nil>"},
		"empty":     {define(lens(schema.Add("Tags", counts{}))), 2, &tagged{}, nil, "<nil>"},
		"typed":     {define(schema.Typed(1, "A note.", up, down)), 2, &tagged{}, nil, "map Tags is nil"},
		"one way":   {define(schema.OneWay(1, "A note.", up)), 1, &untagged{}, nil, "map Tags is nil"},
		"container": {schema.MustDefine[shelf]("shelf", 2, lens(schema.Add("Items", map[string]tagged(nil)))), 2, &filled, nil, "<nil>"},
		"entry":     {schema.MustDefine[shelf]("shelf", 2, lens(schema.EachValue("Items", addNil))), 2, &filled, nil, "map Items[].Tags is nil"},
	} {
		s := newSuite(tt.kind)
		s.types[tt.version] = reflect.TypeOf(tt.value).Elem()
		NilMaps(tt.declared...).apply(s)

		b, err := wire.AppendState(nil, tt.value)
		if err != nil {
			t.Fatal(err)
		}

		if got := fmt.Sprint(s.laws(b, tt.version)); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}

func TestSampleMayOmitAnAddedMap(t *testing.T) {
	t.Setenv("UPDATE_GOLDEN", "1")

	dir := Dir(t.TempDir())
	Run(t, schema.MustDefine[untagged]("page", 1), dir, Sample("one", untagged{}))
	Run(t, schema.MustDefine[tagged]("page", 2, schema.Lens(1, "A note.", schema.Add("Tags", counts{}))), dir, Sample("one", tagged{}))
}

// A container has the shape of a map, so a generated step adds it as one.
func TestSampleMayOmitAnAddedContainer(t *testing.T) {
	t.Setenv("UPDATE_GOLDEN", "1")

	type sectioned struct {
		Kept counts
		Tags section.Map[string, int64]
	}

	dir, step := Dir(t.TempDir()), schema.Lens(1, "A note.", schema.Add("Tags", counts{}))
	Run(t, schema.MustDefine[untagged]("page", 1), dir, Sample("one", untagged{}))
	Run(t, schema.MustDefine[sectioned]("page", 2, step), dir, Sample("one", sectioned{}))
}
