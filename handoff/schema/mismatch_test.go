package schema_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
)

func TestMismatches(t *testing.T) {
	t.Parallel()

	type (
		line  struct{ Price, Count int }
		order struct {
			Lines  []line
			ByName map[string]line
			Gift   *line
			Note   string `msgpack:",omitempty"`
			At     time.Time
		}
	)

	k, noon := schema.MustDefine[order]("order", 1), time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)

	for _, tt := range []struct {
		a, b order
		want []string
	}{
		{order{}, order{Lines: []line{}, ByName: map[string]line{}}, nil},
		{order{Lines: []line{{1, 1}, {2, 1}}}, order{Lines: []line{{3, 1}, {4, 2}}}, []string{"Lines[].Count 1 2", "Lines[].Price 1 3"}},
		{order{Lines: []line{{1, 1}}}, order{}, []string{`Lines [{"Price":1,"Count":1}] null`}},
		{order{ByName: map[string]line{"ada": {1, 1}}}, order{ByName: map[string]line{"ada": {2, 1}}}, []string{"ByName[].Price 1 2"}},
		{
			order{ByName: map[string]line{"a": {}}},
			order{ByName: map[string]line{"b": {}}},
			[]string{`ByName {"a":{"Price":0,"Count":0}} {"b":{"Price":0,"Count":0}}`},
		},
		{order{Gift: &line{1, 1}}, order{Gift: &line{2, 1}}, []string{"Gift.Price 1 2"}},
		{order{Gift: &line{}}, order{}, []string{`Gift {"Price":0,"Count":0} null`}},
		{order{Note: "x"}, order{}, []string{`Note "x" (empty)`}},
		{order{At: noon}, order{At: noon.In(time.FixedZone("CET", 3600))}, []string{`At "2020-01-01T12:00:00Z" "2020-01-01T13:00:00+01:00"`}},
	} {
		a, _ := k.Encode(tt.a)
		b, _ := k.Encode(tt.b)

		var got []string

		for _, m := range schema.Mismatches(k, 1, a, b) {
			x, y := m.Values()
			got = append(got, fmt.Sprint(m.Path, " ", x, " ", y))
		}

		slices.Sort(got)
		if !slices.Equal(got, tt.want) {
			t.Errorf("Mismatches(%+v, %+v) = %q, want %q", tt.a, tt.b, got, tt.want)
		}
	}

	if got := schema.Mismatches(k, 1, []byte{0x81}, []byte{0xc1}); len(got) != 1 || got[0].Path != "" {
		t.Errorf("malformed values: %+v", got)
	}
}
