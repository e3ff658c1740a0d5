package wire_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/internal/wire"
)

func TestClip(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		s    string
		most int
		want string
	}{
		{"", 0, ""},
		{"short", 5, "short"},
		{"shorter", 6, "sho..."},
		{"café", 5, "café"},
		{"cafés", 5, "ca..."},
		{"ééé", 5, "é..."},
		{"ééé", 4, "..."},
		{"ééé", 2, ".."},
		{"caf\xc3", 6, "caf\ufffd"},
		{"\xff\xfe and \xff", 20, "\ufffd and \ufffd"},
	} {
		got := wire.Clip(c.s, c.most)
		if got != c.want {
			t.Errorf("Clip(%q, %d) = %q, want %q", c.s, c.most, got, c.want)
		}

		if _, err := wire.Marshal(got); err != nil {
			t.Errorf("Clip(%q, %d) cannot be sent: %v", c.s, c.most, err)
		}
	}

	if got := wire.Clip(strings.Repeat("é", 300), 512); len(got) != 511 {
		t.Errorf("a clipped text has %d bytes, want 511: what fits of 512", len(got))
	}
}

// Strings in application values may hold any bytes. Strings in protocol messages must be UTF-8, because they end
// up in logs and JSON.
func TestAnyText(t *testing.T) {
	v := map[string][]string{"caf\xc3": {"\xff\x00", "é"}}

	if b, err := wire.Marshal(v); wire.ClassOf(err) != wire.UTF8 {
		t.Errorf("Marshal = %q, %v, want class %v", b, err, wire.UTF8)
	}

	b, err := wire.AppendState([]byte("x"), v)
	if err != nil || b[0] != 'x' {
		t.Fatalf("AppendState = %q, %v", b, err)
	}

	for _, l := range []wire.Limits{{}, {AnyText: true}} {
		var got map[string][]string

		if err := wire.Unmarshal(b[1:], &got, l); l.AnyText != (err == nil) || (l.AnyText && !cmp.Equal(got, v)) {
			t.Errorf("Unmarshal with %+v = %q, %v", l, got, err)
		}

		if got := wire.Readable([]byte("\xa1\xff"), reflect.TypeFor[string](), l); got != l.AnyText {
			t.Errorf("Readable with %+v = %t", l, got)
		}
	}
}
