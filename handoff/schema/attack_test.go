package schema_test

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
)

// A target has a field of every form that a decoder allocates for.
type target struct {
	Ints  []int64
	Bytes []byte
	Words []string
	Map   map[string]int
	Text  string
	Wide  []wide
	Inner *target
}

// wide takes 264 bytes for one on the wire.
type wide struct{ A, B, C, D, E, F, G, H, I, J, K [3]int64 }

// targetKind has a lens step that takes the state apart, one that only moves
// fields, and a typed one.
func targetKind() *schema.Kind[target] {
	return schema.MustDefine[target]("target", 4,
		schema.Lens(1, "A note.", schema.Rename("Word", "Words")),
		schema.Lens(2, "A note.", slow{}, schema.Drop("Gone", []int64(nil))),
		schema.Typed(3, "A note.", typedSame[target], typedSame[target]))
}

// Each of these kills a process that gives it to one of the common decoders, or
// makes it allocate gigabytes. Here it is an error, at no cost.
func TestAttacks(t *testing.T) {
	const most = 64 << 20 // bytes allocated

	k := targetKind()
	nested := func(n int) string { return string(bytes.Repeat([]byte{0x91}, n)) + "\xc0" }

	values := map[string]string{
		"array of 4 G": "\xdd\xff\xff\xff\xff", "array of 64 M": "\xdd\x04\x00\x00\x00", "map of 4 G": "\xdf\xff\xff\xff\xff",
		"map of 16 M": "\xdf\x01\x00\x00\x00", "binary of 4 GiB": "\xc6\xff\xff\xff\xff", "binary of 1 GiB": "\xc6\x40\x00\x00\x00",
		"string of 4 GiB": "\xdb\xff\xff\xff\xff", "extension of 4 GiB": "\xc9\xff\xff\xff\xff\x05", "extension that is cut off": "\xd8\x05",
		"timestamp that is cut off": "\xc7\x0c\xff\x00", "array of 64 Ki": "\xdc\xff\xff",
		"depth 100": nested(100), "depth 2 M": nested(2_000_000), "depth 8 M": nested(8_000_000),
		"a million of nil": "\xdd\x00\x0f\x42\x40" + string(bytes.Repeat([]byte{0xc0}, 1_000_000)),
		"equal keys":       "\x82\xa1a\x01\xa1a\x01",
	}

	for name, value := range values {
		for _, field := range []string{"", "Ints", "Bytes", "Words", "Map", "Text", "Wide", "Inner", "Gone", "Word", "Unknown"} {
			b := []byte(value)
			if field != "" {
				b = pack(field, value)
			}

			for v := schema.Version(1); v <= k.Head(); v++ {
				for _, r := range []*schema.Residue{nil, new(schema.Residue)} {
					var before, after runtime.MemStats

					runtime.ReadMemStats(&before)
					_, err := k.DecodeFrom(&schema.Ctx{Residue: r}, b, v)
					runtime.ReadMemStats(&after)

					what := fmt.Sprintf("%s in field %q of version %d", name, field, v)

					switch {
					case err == nil && field == "Gone": // what is dropped may be anything
					case err == nil:
						t.Errorf("%s is accepted", what)
					case asError(t, err).Class == schema.ClassPanic:
						t.Errorf("%s: %v", what, err)
					}

					if n := after.TotalAlloc - before.TotalAlloc; n > most {
						t.Errorf("%s takes %d MiB", what, n>>20)
					}
				}
			}
		}
	}
}

// A residue comes from a peer as well.
func TestAttacksByResidue(t *testing.T) {
	b := must[[]byte](t)(targetKind().Encode(target{}))

	for name, r := range map[string]string{
		"list of 4 G":    "\x01\xdd\xff\xff\xff\xff",
		"a lot of steps": "\x01\xdc\xff\xff" + strings.Repeat("\x80", 65_535),
		"many parts":     "\x01\x91\x81\xa1l\x81\xa1i\xdc\xff\xff" + strings.Repeat("\x81\xa1i\x9f"+strings.Repeat("\x80", 15), 65_535),
		"too large":      "\x01" + strings.Repeat("\xc0", schema.MaxResidue+1),
	} {
		var before, after runtime.MemStats

		residue := schema.Residue(r)

		runtime.ReadMemStats(&before)
		_, err := targetKind().Migrate(&schema.Ctx{Residue: &residue}, b, 4, 1)
		runtime.ReadMemStats(&after)

		if n := after.TotalAlloc - before.TotalAlloc; n > 64<<20 || (err != nil && asError(t, err).Class != schema.ClassResidue) {
			t.Errorf("%s takes %d MiB: %v", name, n>>20, err)
		}
	}
}
