// Package golangci makes the analyzer of segue-vet a linter of golangci-lint.
// List it in .custom-gcl.yml, and build golangci-lint with "golangci-lint custom":
//
//	version: v2.16.0
//	plugins:
//	  - module: github.com/segue-cluster/segue
//	    import: github.com/segue-cluster/segue/handoff/schema/vet/golangci
//	    version: v0.8.0
//
// Then enable it in .golangci.yml:
//
//	linters:
//	  enable: [seguestate]
//	  settings:
//	    custom:
//	      seguestate:
//	        type: module
//	        description: fields of states that cannot move
package golangci

import (
	"github.com/golangci/plugin-module-register/register"
	"golang.org/x/tools/go/analysis"

	"github.com/segue-cluster/segue/internal/schema/vet"
)

func init() { //nolint:gochecknoinits // golangci-lint plugins must register in init
	register.Plugin(vet.Analyzer.Name, func(any) (register.LinterPlugin, error) { return plugin{}, nil })
}

type plugin struct{}

// BuildAnalyzers implements [register.LinterPlugin].
func (plugin) BuildAnalyzers() ([]*analysis.Analyzer, error) {
	return []*analysis.Analyzer{vet.Analyzer}, nil
}

// GetLoadMode implements [register.LinterPlugin].
func (plugin) GetLoadMode() string { return register.LoadModeTypesInfo }
