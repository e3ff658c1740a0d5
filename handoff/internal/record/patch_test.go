package record_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/handoff/internal/record"
)

// rows returns text in which elements have much in common, as in an encoded list.
func rows(from, to int) (b []byte) {
	for i := from; i < to; i++ {
		b = fmt.Appendf(b, "sku-%d,title:A product called %d,count:%d,options:size-%d colour-%d;", 100000+i, 1000+i, i%4, i%9, i%7)
	}

	return b
}

func patchOf(base, next []byte) record.Sealed {
	return record.Sealed{Ver: 8, Bytes: next}.PatchOn(base)
}

func TestPatchRebuildsAnyRecord(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		base := rapid.SampledFrom([][]byte{nil, {1}, rows(0, 3), rows(0, 200), make([]byte, 9000)}).Draw(t, "base")
		next := append(slices.Clone(base), 7)

		for range rapid.IntRange(0, 6).Draw(t, "edits") {
			from := rapid.IntRange(0, len(next)-1).Draw(t, "from")
			to := rapid.IntRange(from, len(next)-1).Draw(t, "to")
			next = slices.Replace(next, from, to, bytes.Repeat(rapid.SliceOf(rapid.Byte()).Draw(t, "new"), rapid.IntRange(0, 99).Draw(t, "times"))...)
		}

		patch, held := patchOf(base, next), record.Sealed{Ver: 7, Bytes: base}

		got, err := patch.Apply(held)
		if err != nil || !patch.IsPatch() || !bytes.Equal(got.Bytes, next) || got.Hash != patch.Hash || got.Ver != 8 || got.Base != 0 {
			t.Fatalf("Apply = %+v, %v, want %x", got, err, next)
		}

		// Damage to either input gives an error, or is harmless.
		victim := rapid.SampledFrom([]*record.Sealed{&patch, &held}).Draw(t, "victim")
		if len(victim.Bytes) > 0 {
			victim.Bytes = slices.Clone(victim.Bytes[:len(victim.Bytes)-rapid.IntRange(0, 1).Draw(t, "cut")])
		}

		if len(victim.Bytes) > 0 {
			victim.Bytes[rapid.IntRange(0, len(victim.Bytes)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "junk")
		}

		if got, err := patch.Apply(held); err == nil && !bytes.Equal(got.Bytes, next) {
			t.Fatalf("a damaged input gave %x, want %x or an error", got.Bytes, next)
		}
	})
}

func TestPatchNeedsItsBase(t *testing.T) {
	base := rows(0, 100)

	for name, held := range map[string]record.Sealed{"none": {}, "another version": {Ver: 6, Bytes: base}} {
		if _, err := patchOf(base, rows(0, 101)).Apply(held); err == nil {
			t.Errorf("%s: the patch was applied", name)
		}
	}
}

func TestPatchIsAsSmallAsTheChange(t *testing.T) {
	for name, c := range map[string]struct {
		next    []byte
		changed int
	}{
		"both ends":          {slices.Concat([]byte("a"), rows(0, 900), []byte("b")), 2},
		"a queue":            {rows(1, 901), 80},
		"a long deletion":    {slices.Concat(rows(0, 10), rows(800, 900)), 0},
		"a long insertion":   {slices.Concat(rows(0, 10), rows(2000, 2100), rows(10, 900)), len(rows(2000, 2100))},
		"scattered elements": {slices.Concat(rows(0, 100), rows(101, 300), rows(950, 951), rows(300, 700), []byte("x"), rows(700, 900)), 81},
	} {
		if got := len(patchOf(rows(0, 900), c.next).Bytes); got > c.changed+100 {
			t.Errorf("%s: the patch has %d bytes for a change of %d", name, got, c.changed)
		}
	}
}
