package wire_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
)

// Readable input always decodes. For types without maps, the converse holds too.
func TestReadable(t *testing.T) {
	t.Parallel()

	type plain struct {
		Bool   bool
		I8     int8
		U16    uint16
		F32    float32
		Text   string
		Bytes  []byte
		Hash   hash
		When   *time.Time
		Points []*point
		Grid   [2][]uint8
		Tree   node
	}

	when := time.Unix(1_700_000_000, 1).UTC()
	b := marshal(t, &plain{
		Bool: true, I8: -3, U16: 300, F32: 0.5, Text: "häß", Bytes: []byte{1, 2}, Hash: hash{1}, When: &when, Points: []*point{nil, {X: 4}},
		Grid: [2][]uint8{{1}, nil}, Tree: node{Next: &node{Value: 2}, Kids: []node{{Value: 3}}},
	})

	readable := 0

	for i := range b {
		for c := range 256 {
			changed := append([]byte{}, b...)
			changed[i] = byte(c)

			err, got := wire.Unmarshal(changed, new(plain), wire.Limits{}), wire.Readable(changed, reflect.TypeFor[plain](), wire.Limits{})
			if got != (err == nil) {
				t.Fatalf("Readable = %t, Unmarshal = %v, with 0x%02x at byte %d", got, err, c, i)
			}

			if got {
				readable++
			}
		}
	}

	if readable < len(b) || readable > 128*len(b) {
		t.Errorf("%d of %d changes are readable: that shows little", readable, 256*len(b))
	}
}

// Maps are readable as Marshal writes them, and never with a duplicate key.
func TestReadableMaps(t *testing.T) {
	t.Parallel()

	type maps struct {
		Text   map[string]point
		Signed map[int16][]bool
		Small  map[uint8]map[string]int8
	}

	readable := func(b []byte) bool { return wire.Readable(b, reflect.TypeFor[maps](), wire.Limits{}) }
	b := marshal(t, &maps{
		Text:   map[string]point{"": {}, "a": {X: 1}, "b": {}, "aa": {}, strings.Repeat("a", 40): {}},
		Signed: map[int16][]bool{0: nil, 1: {true}, 300: nil, -2: nil, -1: nil},
		Small:  map[uint8]map[string]int8{1: {"x": 1, "y": 2}, 200: {}},
	})

	if !readable(b) {
		t.Fatal("Readable = false for the output of Marshal")
	}

	for i := range b {
		for c := range 256 {
			changed := append([]byte{}, b...)
			changed[i] = byte(c)

			if err := wire.Unmarshal(changed, new(maps), wire.Limits{}); err != nil && readable(changed) {
				t.Fatalf("Readable = true, Unmarshal = %v, with 0x%02x at byte %d", err, c, i)
			}
		}
	}

	for _, twice := range []string{"\x81\xa4Text\x82\xa1a\x80\xd9\x01a\x80", "\x81\xa6Signed\x82\x01\xc0\xcc\x01\xc0"} {
		if readable([]byte(twice)) {
			t.Errorf("Readable(%q) = true for one key in two encodings", twice)
		}
	}
}
