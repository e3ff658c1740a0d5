package wire_test

import (
	"bytes"
	"testing"

	"github.com/segue-cluster/segue/internal/wire"
)

func TestSplitPairs(t *testing.T) {
	for _, m := range []any{
		map[int16]string{},
		map[int16]string{-300: "a", -1: "b", 0: "c", 5: "d", 200: "e"},
		map[bool]int{true: 1, false: 0},
		map[string][]int{"long": {1}, "a": nil},
		map[[2]byte]int64{{1, 2}: 3, {0, 9}: 4},
	} {
		b := marshal(t, m)

		fs, err := wire.SplitPairs(b)
		if err != nil {
			t.Fatalf("SplitPairs of %v: %v", m, err)
		}

		for i, j := 0, len(fs)-1; i < j; i, j = i+1, j-1 {
			fs[i], fs[j] = fs[j], fs[i]
		}

		turned := wire.AppendMapHead(nil, len(fs))
		for _, f := range fs {
			turned = append(append(turned, f.Name...), f.Value...)
		}

		if again, err := wire.SplitPairs(turned); err != nil || !bytes.Equal(wire.JoinPairs([]byte("x"), again), append([]byte("x"), b...)) {
			t.Errorf("JoinPairs of %v in another order differs from what Marshal writes, %v", m, err)
		}
	}

	for b, class := range map[string]wire.Class{
		"": wire.Truncated, "\x90": wire.Type, "\x82\x01\x02": wire.Truncated, "\x81\x01": wire.Truncated, "\x81\x01\xa2a": wire.Truncated,
		"\x81\x01\x01\x01": wire.Trailing, "\x82\x01\x01\x01\x02": wire.Duplicate, "\xdf\xff\xff\xff\xff\x01": wire.Truncated,
	} {
		if got, err := wire.SplitPairs([]byte(b)); wire.ClassOf(err) != class || got != nil {
			t.Errorf("SplitPairs(%q) = %v, %v, want class %v", b, got, err, class)
		}
	}
}

func TestFindKnown(t *testing.T) {
	keys := [][]byte{wire.AppendKey(nil, "a"), wire.AppendKey(nil, "b"), wire.AppendKey(nil, "cc")}
	inner := wire.Limits{Depth: 2, Bytes: 20, Key: 1}.Inner()

	for b, want := range map[string]string{
		"\x80":                                   "|||",
		"\x83\xa1a\x01\xa1b\xa2xy\xa2cc\x91\x07": "\x01|\xa2xy|\x91\x07|",
		"\x82\xa1a\xcd\x01\x02\xa2cc\xc0":        "\xcd\x01\x02||\xc0|",
		"\x81\xa1b\x81\xa1k\xc3":                 "|\x81\xa1k\xc3||",

		"":                                    "no",
		"\xc0":                                "no",
		"\x81\xa1b":                           "no", // cut off
		"\x81\xa1b\xa2x":                      "no",
		"\x81\xa1b\xcd\x01":                   "no",
		"\x81\xa1b\xc1":                       "no",
		"\x81\xa1d\x01":                       "no", // unknown
		"\x82\xa1b\x01\xa1a\x01":              "no", // in another order
		"\x82\xa1a\x01\xa1a\x01":              "no", // twice
		"\x81\xa1a\x01\x01":                   "no", // and more
		"\x82\xa1a\x01":                       "no",
		"\x81\xa1b\x91\x91\x01":               "no", // too deep
		"\x81\xa1b\x81\xa2kk\x01":             "no", // a key that is too long
		"\x81\xa1b\xb1" + "0123456789abcdefg": "no", // too large
	} {
		spans := make([]wire.Span, len(keys))
		got := "no"

		if n := wire.FindKnown([]byte(b), keys, spans, &inner, nil); n > 0 && n == len(b) {
			got = ""
			for _, s := range spans {
				got += b[s.From:s.To] + "|"
			}
		}

		if got != want {
			t.Errorf("FindKnown(%q) finds %q, want %q", b, got, want)
		}
	}
}
