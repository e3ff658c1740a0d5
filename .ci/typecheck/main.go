// Command typecheck checks the types of packages and their tests for another operating system.
//
//	typecheck GOOS MODULE_DIR PATTERN...
//
// It reads the dependencies as source. "go vet" would compile and analyze them all, which takes several times as long.
package main

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/tools/go/packages"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "typecheck:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) < 3 {
		return errors.New("usage: typecheck GOOS MODULE_DIR PATTERN... (as for go list)")
	}

	system, dir := args[0], args[1]

	all, err := packages.Load(&packages.Config{
		Mode: packages.NeedName | packages.NeedTypes | packages.NeedImports | packages.NeedDeps,
		Dir:  dir, Env: append(os.Environ(), "GOOS="+system), BuildFlags: []string{"-tags=scenarios"}, Tests: true,
	}, args[2:]...)
	if err != nil {
		return fmt.Errorf("load %s: %w", dir, err)
	}

	if packages.PrintErrors(all) > 0 || len(all) == 0 {
		return fmt.Errorf("the packages in %s do not compile for %s", dir, system)
	}

	return nil
}
