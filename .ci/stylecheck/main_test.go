package main

import (
	"go/ast"
	"go/parser"
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	for source, want := range map[string]int{
		"if err := f(); err != nil {}": 0,
		"if x.ok = f(); x.ok {}":       1,
		"switch n++; n {}":             1,
		"a, b, c := f()":               0,
		"a, b, c = b, c, a":            0,
		"a, b, c := 1, 2, 3":           1,
		"_ = a || (b && c)":            0,
		"_ = a || b && c":              1,
	} {
		function, err := parser.ParseExpr("func() {" + source + "}")
		if err != nil {
			t.Fatal(err)
		}

		got := 0

		for n := range ast.Preorder(function) {
			if check(n) != "" {
				got++
			}
		}

		if got != want {
			t.Errorf("%s: %d findings, want %d", source, got, want)
		}
	}
}

func TestCheckFile(t *testing.T) {
	const match = `_ = strings.Contains(err.Error(), "parked")`

	for _, tt := range []struct {
		file, source string
		want         int
	}{
		{"a.go", "\t//" + strings.Repeat("é", 134), 0},
		{"a.go", "\t//" + strings.Repeat("é", 135), 1},
		{"a.go", match, 1},
		{"a_test.go", match, 0},
		{"internal/text/wiretext/a.go", match, 0},
		{"a.go", "//stylecheck:prose an error of the library\n" + match, 0},
		{"a.go", "//stylecheck:prose \n" + match, 1},
		{"a.go", `_ = pattern.MatchString(strings.ToLower(p.Detail))`, 1},
		{"a.go", `_ = ro.Message == noNodeLeft(ro.To)`, 1},
		{"a.go", `switch err.Error() {}`, 1},
		{"a.go", `_ = ro.Message == "" || a.Error() == b.Error()`, 0},
	} {
		got, err := checkFile(tt.file, "package a\nfunc f() {\n"+tt.source+"\n}")
		if err != nil || len(got) != tt.want {
			t.Errorf("%s in %s: findings %q, %v; want %d", tt.source, tt.file, got, err, tt.want)
		}
	}
}
