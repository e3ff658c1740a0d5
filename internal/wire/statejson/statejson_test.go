package statejson_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/wire/statejson"
)

type (
	card struct {
		Name string
		PIN  string `segue:"mask"`
	}
	wallet struct {
		Text   string
		Wide   int64
		Cards  []card
		Spare  card `segue:"mask"`
		Counts map[int]uint8
		Flags  map[bool][]byte
		Any    any
		At     *time.Time
	}
)

func newWallet() *wallet {
	return &wallet{
		Text: "<é\"\\\n]", Wide: 1 << 60, Cards: []card{{"a", "1"}, {"\xff", "2"}}, Spare: card{"s", "3"},
		Counts: map[int]uint8{9: 1, 10: 2}, Flags: map[bool][]byte{true: {1}}, At: new(time.Unix(0, 0).UTC()),
		Any: []any{1.5, int64(2), nil, map[string]any{"$x": true}, []any{}},
	}
}

const walletJSON = `{"Any":[1.5,{"$int64":2},null,{"$map":{"$x":true}},[]],"At":"1970-01-01T00:00:00Z",` +
	`"Cards":[{"Name":"a","PIN":"(masked .Cards[0].PIN)"},{"Name":{"base64":"/w=="},"PIN":"(masked .Cards[1].PIN)"}],` +
	`"Counts":{"10":2,"9":1},"Flags":[{"key":true,"value":"AQ=="}],"Spare":"(masked .Spare)","Text":"<é\"\\\n]","Wide":"1152921504606846976"}`

func TestEditsAreComparedByValue(t *testing.T) {
	view, err := statejson.Show(newWallet())
	if err != nil || string(view.JSON) != walletJSON {
		t.Fatalf("Show = %s, %v", view.JSON, err)
	}

	for want, replacements := range map[string][]string{
		`[]`:                     {",", " ,\n", `"<`, `"\u003c`, `"10":2,"9":1`, `"9" : 1,"10":2 `},
		`[{.Any[0] 1.5 }]`:       {"1.5,", "", `:true`, `: true`},
		`[{.Any[1]  {"a":[1]}}]`: {"1.5,", `1.5,{ "a": [1] },`},
		`[{.Counts."9" 1 7}]`:    {`"9":1`, `"9":7`},
		`[{.Cards[0]  {"PIN":"(new masked value)"}} {.Spare "(masked .Spare)" "(new masked value)"}]`: {
			`"Cards":[`, `"Cards":[{"PIN":"x"},`, `"Spare":"(masked .Spare)",`, "", `{"Any"`, ` {"Spare":{"PIN":"y"},"Any"`,
		},
	} {
		var got wallet

		changes, _, err := view.Apply(statejson.Edit{JSON: []byte(strings.NewReplacer(replacements...).Replace(walletJSON)), Exact: true}, &got)
		if err != nil || fmt.Sprint(changes) != want || reflect.DeepEqual(&got, newWallet()) != (len(changes) == 0) {
			t.Errorf("Apply = %v, %v with %+v; want %s", changes, err, got, want)
		}
	}
}

func TestPatch(t *testing.T) {
	apply := func(patch string) (got *wallet, err error) {
		view, _ := statejson.Show(newWallet())
		got = new(wallet)

		edit, err := view.Patch(statejson.Edit{JSON: []byte(patch)})
		if err == nil {
			_, _, err = view.Apply(edit, got)
		}

		return got, err
	}

	for patch, change := range map[string]func(*wallet){
		`{"Wide": 5}`:                     func(w *wallet) { w.Wide = 5 },
		`{"Wide": 1.20e3}`:                func(w *wallet) { w.Wide = 1200 },
		`{"Counts": {"9": null, "1": 3}}`: func(w *wallet) { w.Counts = map[int]uint8{1: 3, 10: 2} },
		`{"Spare": null, "At": null}`:     func(w *wallet) { w.Spare, w.At = card{}, nil },
		`{"Cards": [{"PIN": "7"}]}`:       func(w *wallet) { w.Cards = []card{{PIN: "7"}} },
	} {
		want := newWallet()
		change(want)

		if got, err := apply(patch); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s gives %+v, %v", patch, got, err)
		}
	}

	for patch, want := range map[string]string{
		`{"wide": 5}`:              ".wide: no such field",
		`{"Wide": 1.5}`:            "want a value of type int64",
		`{"Txet": null}`:           ".Txet: no such field",
		`{"Wide": 1, "Wide": 2}`:   "twice",
		`{"Flags": {"false": ""}}`: "give the whole list",
		`{"Spare": {"PIN": "x"}}`:  "hidden value",
		`{"Cards": [{"PIN": "(masked .Cards[1].PIN)"}]}`: "give the etag",
	} {
		if _, err := apply(patch); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", patch, err, want)
		}
	}
}

func patched[T any](t *testing.T, state T, patch string) (got T) {
	t.Helper()

	view, err := statejson.Show(&state)
	if err != nil {
		t.Fatal(err)
	}

	edit, err := view.Patch(statejson.Edit{JSON: []byte(patch)})
	if err == nil {
		_, _, err = view.Apply(edit, &got)
	}

	if err != nil {
		t.Errorf("%s: %v", patch, err)
	}

	return got
}

func TestPatchNeverStoresNullMembers(t *testing.T) {
	type state struct {
		Any   any
		Cards map[string]*card
	}

	for _, tt := range []struct{ before, patch, want string }{
		{`{}`, `{"Cards":{"a":null}}`, `{"Cards":{}}`},
		{`{"Cards":{"b":{}}}`, `{"Cards":{"a":null}}`, `{"Cards":{"b":{}}}`},
		{`{}`, `{"Cards":{"a":{"Name":null,"PIN":null}}}`, `{"Cards":{"a":{}}}`},
		{`{"Any":{"a":{"b":"c"}}}`, `{"Any":{"a":{"b":"d","c":null}}}`, `{"Any":{"a":{"b":"d"}}}`},
		{`{"Any":{"e":null}}`, `{"Any":{"a":1}}`, `{"Any":{"e":null,"a":1}}`},
		{`{"Any":{}}`, `{"Any":{"a":{"bb":{"ccc":null}}}}`, `{"Any":{"a":{"bb":{}}}}`},
		{`{"Any":"x"}`, `{"Any":{"a":[{"b":null}],"c":null}}`, `{"Any":{"a":[{"b":null}]}}`},
		{`{"Any":{"a":"(masked .x)"}}`, `{"Any":{"a":null}}`, `{"Any":{}}`},
	} {
		var before, want state

		//nolint:musttag // a state needs no tags
		if err := errors.Join(json.Unmarshal([]byte(tt.before), &before), json.Unmarshal([]byte(tt.want), &want)); err != nil {
			t.Fatal(err)
		}

		if got := patched(t, before, tt.patch); !reflect.DeepEqual(got, want) {
			t.Errorf("%s on %s gives %+v, want %s", tt.patch, tt.before, got, tt.want)
		}
	}
}

func TestEditedTimeKeepsItsLocation(t *testing.T) {
	day := func(n int, zone string) time.Time {
		return time.Date(2027, 1, n, 12, 0, 0, 0, time.FixedZone(zone, -5*3600))
	}
	state := map[string]time.Time{"a": day(15, "EST"), "b": day(20, "COT")}

	for text, want := range map[string]string{
		"2027-01-16T12:00:00-05:00": "EST",
		"2027-01-20T12:00:00-05:00": "EST", // the text of b
		"2027-01-16T12:00:00Z":      "UTC",
	} {
		got := patched(t, state, `{"a":"`+text+`"}`)
		if got["a"].Format(time.RFC3339) != text || got["a"].Location().String() != want || got["b"].Location().String() != "COT" {
			t.Errorf("%s gives %v, want it in %s", text, got, want)
		}
	}
}
