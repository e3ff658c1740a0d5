// Command apicheck records the exported API of a module, and reports incompatible changes to it.
//
//	apicheck record DIR FILE
//	apicheck [-additions LIST] check DIR FILE...
//
// With LIST, it also rejects exported names under cluster, in handoff and under cmd that neither the last FILE nor the list
// has. Users rarely need these packages, yet a name that is released must stay compatible forever.
//
// Unlike the apidiff command, whose library it uses, it fails when it finds a change and
// follows types that moved to another package behind an alias.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/types"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "apicheck:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	flags := flag.NewFlagSet("apicheck", flag.ContinueOnError)
	list := flags.String("additions", "", "the file that lists new names in restricted packages")

	if err := flags.Parse(args); err != nil {
		return err
	}

	switch {
	case flags.Arg(0) == "record" && flags.NArg() == 3:
		api, err := record(flags.Arg(1))
		if err != nil {
			return err
		}

		return os.WriteFile(flags.Arg(2), api, 0o600)
	case flags.Arg(0) == "check" && flags.NArg() >= 3:
		return check(flags.Arg(1), flags.Args()[2:], *list)
	}

	return errors.New("usage: apicheck record DIR FILE, or apicheck [-additions LIST] check DIR FILE [FILE ...]")
}

// check compares the module in dir with the recorded APIs, of which the last is the newest.
func check(dir string, files []string, list string) error {
	current, err := record(dir)
	if err != nil {
		return err
	}

	var added []string

	for _, file := range files {
		released, err := os.ReadFile(file)
		if err != nil {
			return fmt.Errorf(`%w; after a release, run "make api-record"`, err)
		}

		added, err = compare(released, current)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}

		fmt.Println(file, "is compatible")
	}

	if list == "" {
		return nil
	}

	return checkAdditions(list, added)
}

// compare fails for an incompatible change, and otherwise returns the [additions]. It decodes both records itself, because
// following a move changes their types.
func compare(before, after []byte) ([]string, error) {
	released, err := decode(before)
	if err != nil {
		return nil, err
	}

	current, err := decode(after)
	if err != nil {
		return nil, err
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
		return nil, fmt.Errorf("incompatible changes in %s:\n%s", current.Path, strings.Join(breaks, "\n"))
	}

	return additions(current.Path, changes), nil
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
