package schema_test

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
)

func TestParseShapeReadsWhatStringWrites(t *testing.T) {
	shapes := map[string]schema.Shape{
		"everything": must[schema.Shape](t)(schema.ShapeFor[everything]()),
		"tree":       must[schema.Shape](t)(schema.ShapeFor[tree]()),
		"a list":     must[schema.Shape](t)(schema.ShapeFor[[]map[string][4]byte]()),
		"nothing":    must[schema.Shape](t)(schema.ShapeFor[struct{}]()),
	}
	for _, r := range schema.History(Session) {
		shapes[Session.Name()+strings.Repeat("'", int(r.Version))] = r.Shape
	}

	for name, want := range shapes {
		got, err := schema.ParseShape(want.String())
		if err != nil || !got.Equal(want) || got.Fingerprint() != want.Fingerprint() {
			t.Errorf("%s: ParseShape(%s) = %s, %v", name, want, got, err)
		}
	}
}

func TestParseShapeRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"":                                 "unknown type",
		"int":                              `unknown type "int"`,
		"[]":                               "unknown type",
		"[x]bool":                          "want a number",
		"[99999999999]bool":                "want a number",
		"[03]bool":                         "canonical",
		"bytes[":                           "want a number",
		"bytes[4":                          `want "]"`,
		"map[string":                       `want "]"`,
		"bool bool":                        "unknown type",
		"{}{}":                             "at byte 2 of 4: unexpected text",
		"{a:bool":                          `want ";"`,
		"{a}":                              "want a name and a colon",
		"{a?bool}":                         `want ":"`,
		"{b:bool;a:bool}":                  "canonical",
		"{a:bool;a:bool}":                  "canonical",
		"{%4:bool}":                        "two hex digits",
		"{%zz:bool}":                       "two hex digits",
		"{%61:bool}":                       "canonical",
		strings.Repeat("[]", 1e6) + "int8": "more than 10000 parts",
	} {
		if s, err := schema.ParseShape(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ParseShape(%.40q) = %s, %v, want an error with %q", text, s, err, want)
		}
	}
}

func FuzzParseShape(f *testing.F) {
	f.Add("{a?:[]map[string]*^2;b:[3]{};%C2:bytes[16]}")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := schema.ParseShape(text); err == nil && s.String() != text {
			t.Errorf("ParseShape(%q).String() = %q", text, s)
		}
	})
}

func TestUndeclared(t *testing.T) {
	locked := func(text string) schema.Shape { return must[schema.Shape](t)(schema.ParseShape(text)) }

	for _, tt := range []struct{ older, newer, want string }{
		{"{a:bool}", "{a:bool}", ""},
		{"{}", "{a:bool}", `add schema.Add("a", false)`},
		{"{a:int32}", "{b:int32}", `schema.Rename("a", "b")`},
		{"{a:int32}", "{a:int64}", `schema.Widen[int32, int64]("a")`},
		{"{a:string}", "{a:[]string}", `schema.Wrap[string]("a")`},
		{"{a:[]{x:bool}}", "{a:[]{x:bool;y:time}}", `wrap the op in schema.Each("a", ...)`},
		{"{a?:bool}", "{a:bool}", "omitempty"},
		{"string", "{a:bool}", "add schema.Typed"},
	} {
		err := schema.Undeclared(locked(tt.older), locked(tt.newer))
		if (tt.want == "" && err != nil) || (tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want))) {
			t.Errorf("Undeclared(%s, %s) = %v, want %q", tt.older, tt.newer, err, tt.want)
		}
	}
}
