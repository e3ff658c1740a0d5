package fleet

import (
	"context"
	"path/filepath"
	"slices"
)

// Module is Segue's module path.
const Module = "github.com/segue-cluster/segue"

// Root returns the directory of Segue's sources, as the module in the working directory sees it.
func Root(ctx context.Context) (string, error) {
	return Output(ctx, Command{Args: []string{"go", "list", "-m", "-f", "{{.Dir}}", Module}})
}

// Build returns the command that compiles packages of the module in source into the directory out.
// It omits debug information, which shortens linking.
func Build(source, out string, packages ...string) Command {
	return Command{
		Dir:  source,
		Args: slices.Concat([]string{"go", "build", "-ldflags=-s -w", "-o", out + string(filepath.Separator)}, packages),
	}
}
