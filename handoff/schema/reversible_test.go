package schema_test

import (
	"reflect"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
)

// One value that does not convert back, among others that do, must still leave a residue.
func TestOnlyIrreversibleValuesLeaveAResidue(t *testing.T) {
	t.Parallel()

	type (
		parcel struct{ Weight int64 }
		truck  struct{ Parcels []parcel }
	)

	kind := schema.MustDefine[truck]("truck", 2, schema.Lens(1, "Weights are in kilograms.", schema.Each("Parcels", schema.Convert("Weight",
		func(grams int64) (int64, error) { return grams / 1000, nil },
		func(kilos int64) (int64, error) { return kilos * 1000, nil }))))

	for grams, lossy := range map[int64]bool{0: false, 2000: false, 2500: true} {
		was, err := kind.Encode(truck{[]parcel{{1000}, {grams}, {3000}}})
		if err != nil {
			t.Fatal(err)
		}

		ctx := &schema.Ctx{Residue: new(schema.Residue)}

		converted, _, err := kind.Import(ctx, was, 1)
		if err != nil || (len(*ctx.Residue) > 0) != lossy {
			t.Fatalf("%d g: residue %x, %v", grams, *ctx.Residue, err)
		}

		got, err := kind.Load(converted, 2)
		if err != nil || !reflect.DeepEqual(got.Parcels, []parcel{{1}, {grams / 1000}, {3}}) {
			t.Errorf("%d g: converted to %v, %v", grams, got, err)
		}

		if back, err := kind.Migrate(ctx, converted, 2, 1); err != nil || string(back) != string(was) {
			t.Errorf("%d g: came back as %x, %v; want %x", grams, back, err, was)
		}
	}
}
