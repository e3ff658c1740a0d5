package main

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/packages"
)

// record returns the API of the module in dir, as a ZIP archive. It has the export data of each package that other modules
// can import, and the module's path as its comment.
func record(dir string) ([]byte, error) {
	// Checking types from source is several times cheaper than compiling a release.
	const (
		fromSource = packages.NeedSyntax | packages.NeedImports | packages.NeedDeps
		mode       = packages.NeedName | packages.NeedTypes | packages.NeedModule | fromSource
	)

	all, err := packages.Load(&packages.Config{Dir: dir, Mode: mode}, "./...")
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", dir, err)
	}

	if packages.PrintErrors(all) > 0 || len(all) == 0 {
		return nil, fmt.Errorf("load %s: not a module that compiles", dir)
	}

	packages.Visit(all, nil, func(p *packages.Package) { hidePrivateFields(p.Types) })

	var api bytes.Buffer

	archive := zip.NewWriter(&api)

	for _, p := range all {
		if p.Name == "main" || isSuite(p) || slices.Contains(strings.Split(p.PkgPath, "/"), "internal") {
			continue
		}

		entry, err := archive.Create(p.PkgPath)
		if err != nil {
			return nil, err
		}

		if err := gcexportdata.Write(entry, nil, p.Types); err != nil { // positions would name the directory
			return nil, fmt.Errorf("export %s: %w", p.PkgPath, err)
		}
	}

	err = errors.Join(archive.SetComment(all[0].Module.Path), archive.Close())

	return api.Bytes(), err
}

// hidePrivateFields replaces the types of unexported fields, through which a record would include most of the program.
// Other modules see only whether such a field is comparable, and what an embedded one promotes.
func hidePrivateFields(pkg *types.Package) {
	for _, name := range pkg.Scope().Names() {
		named, ok := pkg.Scope().Lookup(name).Type().(*types.Named)
		if !ok || named.TypeParams().Len() > 0 { // type arguments decide whether an instance is comparable
			continue
		}

		fields, ok := named.Underlying().(*types.Struct)
		if !ok {
			continue
		}

		for f := range fields.Fields() {
			if f.Exported() || f.Embedded() {
				continue
			}

			var hidden types.Type = types.Typ[types.Int]
			if !types.Comparable(f.Type()) {
				hidden = types.NewSlice(hidden)
			}

			*f = *types.NewField(f.Pos(), f.Pkg(), f.Name(), hidden, false)
		}
	}
}

// isSuite reports whether a package is one of those under test/ that declare nothing outside their tests.
func isSuite(p *packages.Package) bool {
	return strings.HasPrefix(p.PkgPath, p.Module.Path+"/test/") && p.Types.Scope().Len() == 0
}

// decode reads the result of [record].
func decode(api []byte) (*apidiff.Module, error) {
	archive, err := zip.NewReader(bytes.NewReader(api), int64(len(api)))
	if err != nil {
		return nil, err
	}

	module := &apidiff.Module{Path: archive.Comment}
	imports := map[string]*types.Package{}

	for _, file := range archive.File {
		entry, err := file.Open()
		if err != nil {
			return nil, err
		}

		pkg, err := gcexportdata.Read(entry, token.NewFileSet(), imports, file.Name)
		if err != nil {
			return nil, fmt.Errorf(`%w; if golang.org/x/tools has changed its format, run "make api-record"`, err)
		}

		module.Packages = append(module.Packages, pkg)
	}

	return module, nil
}
