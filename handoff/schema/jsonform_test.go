package schema_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/handoff/schema"
)

type (
	letter struct {
		ID    int64    `json:"id" msgpack:"i"`
		Body  string   `json:"body,omitempty" msgpack:"Body"`
		Lang  string   // since version 2
		To    []person // a person has a city since version 3
		Code  code
		Reply *letter
	}
	person struct{ Name, City string }
)

func letters() *schema.Kind[letter] {
	return schema.MustDefine[letter]("letter", 3,
		schema.Lens(1, "A text is a body, in a language.", schema.Rename("Text", "Body"), schema.Add("Lang", "en")),
		schema.Lens(2, "People live somewhere.", schema.Each("To", schema.Add("City", "Rome"))),
	)
}

// JSON of a former release has the names of then, and gets what was added since.
func TestJSONOfOlderVersions(t *testing.T) {
	k := letters()

	for _, tt := range []struct {
		version schema.Version
		json    string
		want    letter
		back    string // if it is another one than json
	}{
		{
			1, `{"Code":"x","Reply":null,"Text":"hi","To":[{"Name":"Ada"}],"id":9007199254740993}`,
			letter{ID: 1<<53 + 1, Body: "hi", Lang: "en", To: []person{{"Ada", "Rome"}}, Code: "x"},
			"",
		},
		{1, `null`, letter{Lang: "en"}, `{"Code":"","Reply":null,"Text":"","To":null,"id":0}`},
		{
			2, `{"Code":"","Lang":"de","Reply":null,"To":null,"id":1}`, letter{ID: 1, Lang: "de"}, "",
		},
		{3, `{"id":1,"Lang":"de","To":null,"Code":"","Reply":null}`, letter{ID: 1, Lang: "de"}, ""},
	} {
		v, err := k.DecodeJSONFrom([]byte(tt.json), tt.version)
		if diff := cmp.Diff(any(&tt.want), v); diff != "" || err != nil {
			t.Errorf("DecodeJSONFrom(%s, %d) = %v, (-want +got):\n%s", tt.json, tt.version, err, diff)

			continue
		}

		want := tt.back
		if want == "" {
			want = tt.json
		}

		if b, err := k.EncodeJSONAs(v, tt.version); err != nil || string(b) != want {
			t.Errorf("EncodeJSONAs(%+v, %d) = %s, %v, want %s", v, tt.version, b, err, want)
		}
	}

	for _, tt := range []struct {
		version schema.Version
		json    string
		want    string
	}{
		{1, `{"Body":"hi"}`, `unknown field "Body"`},
		{1, `{"To":[{"City":"Rome"}]}`, `unknown field "City"`},
		{2, `{"Text":"hi"}`, `unknown field "Text"`},
		{1, `{"Text":5}`, "a number that does not fit type string"},
		{1, `{} {}`, "unexpected bytes after the value"},
		{0, `{}`, "version 0 is outside the supported versions 1 to 3"},
		{4, `{}`, "version 4 is outside the supported versions 1 to 3"},
	} {
		if v, err := k.DecodeJSONFrom([]byte(tt.json), tt.version); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("DecodeJSONFrom(%s, %d) = %v, %v, want an error with %q", tt.json, tt.version, v, err, tt.want)
		}
	}
}

func TestJSONOfOlderVersionsOmitsHiddenFields(t *testing.T) {
	type user struct {
		Name string
		Hash string `json:"-"`
	}

	k := schema.MustDefine[user]("user", 2, schema.Lens(1, "A login is a name.", schema.Rename("Login", "Name")))

	b, err := k.EncodeJSONAs(&user{Name: "ada", Hash: "s3cr3t"}, 1)
	if want := `{"Login":"ada"}`; err != nil || string(b) != want {
		t.Errorf("EncodeJSONAs() = %s, %v, want %s", b, err, want)
	}
}
