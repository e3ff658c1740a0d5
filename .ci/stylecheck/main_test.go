package main

import (
	"go/ast"
	"go/parser"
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
