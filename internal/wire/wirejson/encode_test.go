package wirejson_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

// stars has a text marshaler with a pointer receiver.
type stars int

func (s *stars) MarshalText() ([]byte, error) { return []byte(strings.Repeat("*", int(*s))), nil }

func (s *stars) UnmarshalText(text []byte) error {
	*s = stars(len(text))

	return nil
}

func TestMapValuesUsePointerMarshalers(t *testing.T) {
	type (
		review  struct{ Rating stars }
		ratings struct {
			Direct  map[string]stars
			InField map[string]review
			InArray map[string][1]stars
		}
	)

	const want = `{"Direct":{"a":"*"},"InField":{"b":{"Rating":"**"}},"InArray":{"c":["***"]}}`

	in := ratings{Direct: map[string]stars{"a": 1}, InField: map[string]review{"b": {2}}, InArray: map[string][1]stars{"c": {3}}}

	b, err := wirejson.Marshal(&in)
	if err != nil || string(b) != want {
		t.Fatalf("Marshal() = %s, %v; want %s", b, err, want)
	}

	var out ratings
	if err := wirejson.Decode(json.NewDecoder(bytes.NewReader(b)), &out); err != nil || !cmp.Equal(in, out) {
		t.Errorf("Decode() = %+v, %v; want %+v", out, err, in)
	}
}
