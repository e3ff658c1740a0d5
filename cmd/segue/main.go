// Command segue inspects and operates a Segue cluster, and manages a service's state schemas.
//
// It connects to the admin address of any node and shows that node's view of the cluster. Data
// goes to stdout, progress and hints to stderr. Exit codes are listed in
// docs/reference/diagnostics.md#cli-exit-codes.
//
// The cluster carries out the requested changes, so they continue if the command times out or
// is interrupted.
package main

import (
	"os"

	"github.com/segue-cluster/segue/cmd/segue/internal/cli"
)

func main() { os.Exit(cli.Run(os.Args[1:])) }
