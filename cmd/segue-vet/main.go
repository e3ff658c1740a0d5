// Command segue-vet finds fields of states, messages and replies that cannot be encoded for a handoff. Run it
// through go vet:
//
//	go vet -vettool="$(go tool -n segue-vet)" ./...
package main

import (
	"golang.org/x/tools/go/analysis/unitchecker"

	"github.com/segue-cluster/segue/internal/schema/vet"
)

func main() { unitchecker.Main(vet.Analyzer) }
