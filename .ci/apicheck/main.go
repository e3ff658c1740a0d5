// Command apicheck reports incompatible changes to the exported API of a module.
//
//	apicheck RELEASED_DIR CURRENT_DIR [ADDITIONS_FILE]
//
// With ADDITIONS_FILE, it also rejects new exported names in cluster/..., handoff and cmd/... that the file does
// not list. Users rarely need these packages, yet a name that is released must stay compatible forever.
//
// Unlike the apidiff command, whose library it uses, it fails when it finds a change and
// follows types that moved to another package behind an alias.
package main

import (
	"errors"
	"fmt"
	"go/types"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "apicheck:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 && len(args) != 3 {
		return errors.New("usage: apicheck RELEASED_DIR CURRENT_DIR [ADDITIONS_FILE]")
	}

	released, err := load(args[0])
	if err != nil {
		return err
	}

	current, err := load(args[1])
	if err != nil {
		return err
	}

	followPublishedTypes(released, current, "handoff/internal/protocol", "handoff/internal/frame")
	restoreMovedTypes(released, current)
	followPublishedTypes(released, current, "internal/httpapi", "admin")
	followInternalPackages(released, current)

	changes := apidiff.ModuleChanges(released, current).Changes

	var breaks []string

	for _, change := range changes {
		//stylecheck:prose apidiff describes a change only in text
		if !change.Compatible && !strings.HasPrefix(change.Message, "Version: value changed") {
			breaks = append(breaks, change.Message)
		}
	}

	if len(breaks) > 0 {
		return fmt.Errorf("incompatible changes in %s:\n%s", current.Path, strings.Join(breaks, "\n"))
	}

	if len(args) == 3 {
		if err := checkAdditions(args[2], additions(current.Path, changes)); err != nil {
			return err
		}
	}

	fmt.Printf("%s: %d released packages are compatible\n", current.Path, len(released.Packages))

	return nil
}

// load returns the packages under dir that other modules can import.
func load(dir string) (*apidiff.Module, error) {
	const mode = packages.NeedName | packages.NeedTypes | packages.NeedModule

	all, err := packages.Load(&packages.Config{Dir: dir, Mode: mode}, "./...")
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", dir, err)
	}

	if packages.PrintErrors(all) > 0 || len(all) == 0 {
		return nil, fmt.Errorf("load %s: not a module that compiles", dir)
	}

	module := &apidiff.Module{Path: all[0].Module.Path}

	for _, p := range all {
		if p.Name != "main" && !isSuite(p) && !slices.Contains(strings.Split(p.PkgPath, "/"), "internal") {
			module.Packages = append(module.Packages, p.Types)
		}
	}

	return module, nil
}

// isSuite reports whether a package is one of those under test/ that declare nothing outside their tests.
func isSuite(p *packages.Package) bool {
	return strings.HasPrefix(p.PkgPath, p.Module.Path+"/test/") && p.Types.Scope().Len() == 0
}

// restoreMovedTypes gives each type that moved behind an alias its released package and
// name. apidiff then compares its fields and methods instead of rejecting the move. That
// includes a type that was released as an alias of an internal one.
func restoreMovedTypes(released, current *apidiff.Module) {
	for _, old := range released.Packages {
		i := slices.IndexFunc(current.Packages, func(p *types.Package) bool { return p.Path() == old.Path() })
		if i < 0 {
			continue
		}

		pkg := current.Packages[i]

		for _, name := range old.Scope().Names() {
			before, _ := old.Scope().Lookup(name).(*types.TypeName)
			after, _ := pkg.Scope().Lookup(name).(*types.TypeName)

			if before == nil || after == nil || (before.IsAlias() && !aliasesInternal(before)) {
				continue
			}

			claimAliased(before)
			claimAliased(after)
		}
	}
}

func aliasesInternal(alias *types.TypeName) bool {
	target, ok := types.Unalias(alias.Type()).(*types.Named)

	return ok && target.Obj().Pkg() != nil && strings.Contains(target.Obj().Pkg().Path(), "/internal/")
}

// claimAliased gives the type behind an alias the alias's package and name.
func claimAliased(name *types.TypeName) {
	target, ok := types.Unalias(name.Type()).(*types.Named)
	if !ok || !name.IsAlias() || target.Obj().Pkg() == nil {
		return
	}

	*target.Obj() = *types.NewTypeName(name.Pos(), name.Pkg(), name.Name(), target.Origin())

	if alias, ok := name.Type().(*types.Alias); ok && alias.TypeParams().Len() > 0 {
		*name = *target.Obj() // the generic type itself, not an instance of it
	}
}

// followPublishedTypes handles types that have moved out of the internal package from: it makes apidiff treat each
// as the type with the same name in package to. Other modules could not import the old package, so the move is
// compatible even without an alias.
func followPublishedTypes(released, current *apidiff.Module, from, to string) {
	reachable := slices.Clone(current.Packages)
	for _, pkg := range current.Packages {
		reachable = append(reachable, pkg.Imports()...)
	}

	i := slices.IndexFunc(reachable, func(p *types.Package) bool { return p.Path() == current.Path+"/"+to })
	if i < 0 {
		return
	}

	public := reachable[i]

	for _, pkg := range released.Packages {
		for _, imported := range pkg.Imports() {
			if imported.Path() != released.Path+"/"+from {
				continue
			}

			for _, name := range public.Scope().Names() {
				if old, ok := imported.Scope().Lookup(name).(*types.TypeName); ok {
					*old = *types.NewTypeName(old.Pos(), public, name, old.Type())
				}
			}
		}
	}
}

// followInternalPackages gives each internal package that has moved to another internal folder its current path. Some
// exported signatures mention their types, but other modules cannot import them, so such a move is compatible.
func followInternalPackages(released, current *apidiff.Module) {
	before, after := internalPackages(released), internalPackages(current)

	for path, old := range before {
		var moved []string

		for candidate, pkg := range after {
			if pkg.Name() == old.Name() && before[candidate] == nil {
				moved = append(moved, candidate)
			}
		}

		if after[path] == nil && len(moved) == 1 {
			*old = *types.NewPackage(moved[0], old.Name())
		}
	}
}

// internalPackages returns, by path, the internal packages of a module that its other packages depend on.
func internalPackages(module *apidiff.Module) map[string]*types.Package {
	found := map[string]*types.Package{}

	for todo := slices.Clone(module.Packages); len(todo) > 0; todo = todo[1:] {
		for _, pkg := range todo[0].Imports() {
			within, ok := strings.CutPrefix(pkg.Path(), module.Path+"/")
			if ok && found[pkg.Path()] == nil && slices.Contains(strings.Split(within, "/"), "internal") {
				found[pkg.Path()] = pkg
				todo = append(todo, pkg)
			}
		}
	}

	return found
}
