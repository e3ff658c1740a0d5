package vet_test

import (
	"testing"

	"github.com/golangci/plugin-module-register/register"
	"golang.org/x/tools/go/analysis/analysistest"

	_ "github.com/segue-cluster/segue/handoff/schema/vet/golangci"
	"github.com/segue-cluster/segue/internal/schema/vet"
	"github.com/segue-cluster/segue/internal/schema/vet/testdata/src/states"
)

func TestAnalyzer(t *testing.T) {
	analysistest.Run(t, analysistest.TestData(), vet.Analyzer, "states", "handles")
}

// Package schema rejects the same states as the analyzer, and accepts the rest. Otherwise Errors would panic.
func TestAgreesWithSchema(t *testing.T) {
	for name, err := range states.Errors() {
		if err == nil {
			t.Errorf("package schema accepts the type %s, which the analyzer reports", name)
		}
	}
}

func TestPluginOfGolangci(t *testing.T) {
	create, err := register.GetPlugin("seguestate")
	if err != nil {
		t.Fatal(err)
	}

	p, err := create(nil)
	if err != nil {
		t.Fatal(err)
	}

	if all, err := p.BuildAnalyzers(); err != nil || len(all) != 1 || all[0] != vet.Analyzer || p.GetLoadMode() != register.LoadModeTypesInfo {
		t.Errorf("BuildAnalyzers() = %v, %v, want the analyzer, with types", all, err)
	}
}
