package schema_test

import (
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/schema/schematest"
)

// A service of parcels, after five releases. This is the state of the latest;
// each step below was added by one release and never touched again.
type parcel struct {
	First, Last string
	Priority    int8
	Grams       int64
	Stops       []stop
}

type stop struct {
	Place   string
	Arrived bool
}

// parcelV4 is the only old type that is still needed: the step from it is typed.
type parcelV4 struct {
	First, Last string
	Priority    int8
	Kilos       int32
	Stops       []string
}

// Parcel is the kind. Of its steps, two need two functions each; all 25 ways
// between the five versions follow.
var Parcel = schema.MustDefine[parcel]("parcel", 5,
	schema.Lens(1, "Add a priority.", schema.Add("Priority", int8(1))),
	schema.Lens(2, "Rename Name to Recipient.", schema.Rename("Name", "Recipient")),
	schema.Lens(3, "Split the first and last name.", schema.Split("Recipient", splitName, joinName)),
	schema.Typed(4, "Weigh in grams, and record the arrival at each stop.", toGrams, toKilos),
)

type fullName struct{ First, Last string }

func splitName(name string) (fullName, error) {
	first, last, _ := strings.Cut(name, " ")

	return fullName{first, last}, nil
}

func joinName(n fullName) (string, error) {
	if n.Last == "" {
		return n.First, nil
	}

	return n.First + " " + n.Last, nil
}

func toGrams(_ *schema.Ctx, p parcelV4) (parcel, error) {
	var stops []stop
	if p.Stops != nil {
		stops = make([]stop, len(p.Stops)) // also if it is empty: none is another state than no list
	}

	for i, place := range p.Stops {
		stops[i].Place = place
	}

	return parcel{p.First, p.Last, p.Priority, int64(p.Kilos) * 1000, stops}, nil
}

// toKilos rounds up, as the older releases did: a parcel of 300 g costs as much
// as one of a kilogram.
func toKilos(_ *schema.Ctx, p parcel) (parcelV4, error) {
	var stops []string
	if p.Stops != nil {
		stops = make([]string, len(p.Stops))
	}

	for i, s := range p.Stops {
		stops[i] = s.Place
	}

	kilos, err := kilosOf(p.Grams)

	return parcelV4{p.First, p.Last, p.Priority, kilos, stops}, err
}

func kilosOf(grams int64) (int32, error) {
	kilos := (grams + 999) / 1000
	if kilos < 0 || kilos > math.MaxInt32 {
		return 0, errors.New("weight is out of range for older releases")
	}

	return int32(kilos), nil
}

func TestTutorial(t *testing.T) {
	sample := parcel{First: "Ada", Last: "King", Priority: 1, Grams: 3000, Stops: []stop{{Place: "London"}}}

	name := rapid.StringMatching(`[A-Z][a-z]{0,9}`)
	last := rapid.OneOf(rapid.Just(""), name)

	schematest.Run(t, Parcel, schematest.Sample("full", sample),
		schematest.Gen(4, rapid.Custom(func(t *rapid.T) parcelV4 {
			return parcelV4{
				First: name.Draw(t, "first"), Last: last.Draw(t, "last"), Priority: 1,
				Kilos: rapid.Int32Min(0).Draw(t, "kilos"),
				Stops: rapid.OneOf(rapid.Just([]string(nil)), rapid.SliceOf(rapid.String())).Draw(t, "stops"),
			}
		})),
		schematest.Gen(5, rapid.Custom(func(t *rapid.T) parcel {
			return parcel{
				First: name.Draw(t, "first"), Last: last.Draw(t, "last"), Priority: rapid.Int8().Draw(t, "priority"),
				Grams: rapid.Int64Range(0, 1_000_000_000).Draw(t, "grams"),
				Stops: rapid.OneOf(rapid.Just([]stop(nil)), rapid.SliceOf(rapid.Make[stop]())).Draw(t, "stops"),
			}
		})))
}

// A rollback after edits on the new side: what the old release knows stays, and
// what it does not know takes the values that the steps name.
func TestTutorialRollback(t *testing.T) {
	type parcelV1 struct {
		Name  string
		Kilos int32
		Stops []string
	}

	old := schema.MustDefine[parcelV1]("parcel", 1)
	b := must[[]byte](t)(old.Encode(parcelV1{"Ada King", 3, []string{"London"}}))

	p := must[*parcel](t)(Parcel.Load(b, 1))
	if diff := cmp.Diff(&parcel{"Ada", "King", 1, 3000, []stop{{Place: "London"}}}, p); diff != "" {
		t.Errorf("Load(from 1) (-want +got):\n%s", diff)
	}

	p.Grams += 250
	p.Last = "Lovelace"
	p.Priority = 5
	p.Stops = append(p.Stops, stop{"Turin", true})

	back := must[*parcelV1](t)(old.Load(must[[]byte](t)(Parcel.Save(p, 1)), 1))
	if diff := cmp.Diff(&parcelV1{"Ada Lovelace", 4, []string{"London", "Turin"}}, back); diff != "" {
		t.Errorf("after the rollback (-want +got):\n%s", diff)
	}

	again := must[*parcel](t)(Parcel.Load(must[[]byte](t)(old.Encode(back)), 1))
	if diff := cmp.Diff(&parcel{"Ada", "Lovelace", 1, 4000, []stop{{Place: "London"}, {Place: "Turin"}}}, again); diff != "" {
		t.Errorf("after the second rollout (-want +got):\n%s", diff)
	}
}
