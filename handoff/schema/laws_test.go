package schema_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/schema/schematest"
)

func TestLaws(t *testing.T) {
	schematest.Run(t, Session, schematest.NilMaps("Rest.Seen"), // the first versions omit it when it is empty
		schematest.Sample("full", full()), schematest.Sample("zero", sessionV5{}),
		schematest.Gen(1, drawn[sessionV1](1)), schematest.Gen(2, drawn[sessionV2](2)), schematest.Gen(3, drawn[sessionV3](3)),
		schematest.Gen(4, drawn[sessionV4](4)), schematest.Gen(5, drawn[sessionV5](5)))
}

// drawn draws values of version v, whose type is V.
func drawn[V any](v schema.Version) *rapid.Generator[V] {
	return rapid.Custom(func(t *rapid.T) V {
		p, ok := draw(t, v).(*V)
		if !ok {
			t.Fatalf("version %d is of another type", v)
		}

		return *p
	})
}

// full has something in every field that version 1 knows.
func full() sessionV5 {
	return sessionV5{
		Head: sessionHead{Title: "title", TTLms: 30_000, Memo: "memo"},
		Tags: []tag{{"a", 1}, {"b", -2}}, Kept: map[string][]bool{"k": {true, false}},
		Rest: sessionRest{
			Seen: map[int16]bool{-3: true}, Raw: []byte{1, 2}, Home: &addressV1{"Street 1", "City"},
			Grid: [2]uint16{3, 4}, Tries: 3,
		},
	}
}

func TestPassThroughEqualsDecodeAndEncode(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := draw(t, heads)
		b := must[[]byte](t)(Session.Encode(v))
		same := must[[]byte](t)(Session.Migrate(nil, b, heads, heads))
		decoded := must[any](t)(Session.Decode(b))
		again := must[[]byte](t)(Session.Encode(decoded))

		if &same[0] != &b[0] {
			t.Error("Migrate to the same version copied the bytes")
		}

		if !bytes.Equal(b, again) {
			t.Errorf("Encode(Decode(%x)) = %x", b, again)
		}

		if diff := cmp.Diff(v, decoded); diff != "" {
			t.Errorf("Decode(Encode(v)) differs (-want +got):\n%s", diff)
		}
	})
}

func TestConcurrentUse(t *testing.T) {
	b := must[[]byte](t)(releases()[1].Encode(&sessionV1{Name: "n", TTL: 30, Tags: map[string]int64{"a": 1}}))
	want := must[[]byte](t)(Session.Migrate(nil, b, 1, heads))

	done := make(chan error, 8)
	for range cap(done) {
		go func() {
			var err error

			for range 50 {
				got, e := Session.Migrate(nil, b, 1, heads)
				if e != nil || !bytes.Equal(got, want) {
					err = fmt.Errorf("Migrate = %x, %w", got, e)
				}
			}
			done <- err
		}()
	}

	for range cap(done) {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}
