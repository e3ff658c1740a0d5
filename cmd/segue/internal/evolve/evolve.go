// Package evolve implements "segue state freeze --write". It compares the types of a service with its
// state.lock, and edits its source to declare the differences.
package evolve

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/lock"
	"github.com/segue-cluster/segue/internal/stateprobe"
)

// Options configure [Write].
type Options struct {
	Packages []string
	Tests    string // pattern of the tests that call schematest.Lock
	Answers  *Answers
	Notef    func(format string, args ...any) // prints a line
}

// A change is a schema whose Go type differs from its newest version in state.lock.
type change struct {
	stateprobe.Schema

	report       *stateprobe.Report
	frozen       map[string][]lock.Version // the report's lock, by schema name
	older, newer schema.Shape
	since        string // the release that recorded the shape older in state.lock
}

// Check returns an error if the state tests report a service that cannot start. It writes no file. Tests that fail or do not
// compile are left to the run that freezes, which shows their output.
func Check(ctx context.Context, o Options) error {
	reports, _ := o.probe(ctx, nil)

	return startable(reports)
}

// startable returns the reasons for which a node would refuse the reported definitions, or nil.
func startable(reports []stateprobe.Report) error {
	var reasons []string

	for i := range reports {
		reasons = append(reasons, reports[i].Refusal)
		for _, s := range reports[i].Schemas {
			reasons = append(reasons, reports[i].Problems[s.Name])
		}
	}

	slices.Sort(reasons)

	if text := strings.TrimSpace(strings.Join(slices.Compact(reasons), "\n")); text != "" {
		return fmt.Errorf("%w: %s", stateprobe.ErrCannotStart, text)
	}

	return nil
}

// Write adds the missing versions and steps to the source. It first tests the edits with "go test -overlay", which
// leaves the source untouched. It fails if the edited service could not start. If Write fails, no file has changed.
func Write(ctx context.Context, o Options) error {
	reports, err := o.probe(ctx, nil)
	if err != nil {
		return err
	}

	changes, err := changesIn(reports)
	if err != nil {
		return err
	}

	if len(changes) == 0 {
		return startable(reports)
	}

	steps, err := planSteps(changes, o.Answers)
	if err != nil {
		return err
	}

	src, err := loadSource(ctx, o.Packages)
	if err != nil {
		return err
	}

	for _, s := range steps {
		if err := src.addStep(s); err != nil {
			return err
		}
	}

	files, err := src.edited()
	if err != nil {
		return err
	}

	switch err := o.verify(ctx, files, changes); {
	case errors.Is(err, stateprobe.ErrCannotStart):
		return err
	case err != nil:
		return fmt.Errorf("the generated steps do not work; write them by hand: %w", err)
	}

	if err := replaceAll(files); err != nil {
		return err
	}

	o.summarize(steps, files)

	return nil
}

func (o *Options) summarize(steps []*step, files []file) {
	for _, s := range steps {
		o.Notef("%s: version %d: %s", strings.Join(s.schemas(), ", "), s.from()+1, s.note())

		for _, why := range s.unmarked {
			o.Notef("%s, so its new fields get no node.MustUnderstand; an owner on the old release ignores them", why)
		}
	}

	for _, f := range files {
		o.Notef("wrote %s", f.path)
	}

	if i := slices.IndexFunc(steps, func(s *step) bool { return s.changes[0].since == s.changes[0].report.Release }); i >= 0 {
		o.Notef("the release is still %s; raise it if that release has shipped", steps[i].changes[0].since)
	}
}

// changesIn returns the schemas that have changed but kept their version, sorted by name.
func changesIn(reports []stateprobe.Report) ([]change, error) {
	var changes []change

	for i := range reports {
		r := &reports[i]

		frozen, err := frozenVersions(filepath.Join(r.Dir, lock.Name))
		if err != nil {
			return nil, err
		}

		for _, s := range r.Schemas {
			versions := frozen[s.Name]
			if len(versions) == 0 {
				continue
			}

			head := versions[len(versions)-1]
			if uint32(head.Version) != s.Head || head.Shape.String() == s.Shapes[s.Head] {
				continue
			}

			newer, err := schema.ParseShape(s.Shapes[s.Head])
			if err != nil {
				return nil, fmt.Errorf("%s: %w", s.Name, err)
			}

			changes = append(changes, change{Schema: s, report: r, frozen: frozen, older: head.Shape, newer: newer, since: head.Since})
		}
	}

	slices.SortStableFunc(changes, func(a, b change) int { return cmp.Compare(a.Name, b.Name) })

	return changes, nil
}

// frozenVersions returns the versions of each schema in a lock, which may be missing or empty.
func frozenVersions(path string) (map[string][]lock.Version, error) {
	versions := map[string][]lock.Version{}

	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(text) == 0) {
		return versions, nil
	}

	if err != nil {
		return nil, err
	}

	f, err := lock.Parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	for _, k := range f.Kinds {
		versions[k.Name] = k.Versions
	}

	return versions, nil
}

// probe runs the tests that call schematest.Lock, and returns the schemas that they report. The given files are
// compiled with their edited content.
func (o *Options) probe(ctx context.Context, files []file) ([]stateprobe.Report, error) {
	dir, err := os.MkdirTemp("", "segue-freeze")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	overlay, err := writeOverlay(dir, files)
	if err != nil {
		return nil, err
	}

	out, err := os.MkdirTemp(dir, "")
	if err != nil {
		return nil, err
	}

	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{
		"test", "-vet=off", "-count=1", "-tags", lock.FreezeTag, "-ldflags=" + stateprobe.LinkerFlag, "-overlay", overlay, "-run", o.Tests,
	}, o.Packages)...)
	cmd.Env = append(os.Environ(), "UPDATE_GOLDEN=", stateprobe.Variable+"="+out)
	output, failed := cmd.CombinedOutput()

	// Ignore test failures if schemas were reported: other tests that match o.Tests may fail until the steps
	// exist.
	reports, err := stateprobe.Read(out)
	if failed != nil && (len(reports) == 0 || ctx.Err() != nil || strings.Contains(string(output), "[build failed]")) {
		return nil, fmt.Errorf("go test: %w\n%s", cmp.Or(ctx.Err(), failed), strings.TrimSpace(string(output)))
	}

	return reports, err
}

// writeOverlay returns the argument of the go command's flag -overlay.
func writeOverlay(dir string, files []file) (string, error) {
	replace := map[string]string{}

	for i, f := range files {
		replace[f.path] = filepath.Join(dir, strconv.Itoa(i)+".go")
		if err := os.WriteFile(replace[f.path], f.after, 0o600); err != nil {
			return "", err
		}
	}

	text, err := json.Marshal(map[string]map[string]string{"Replace": replace})
	if err != nil {
		return "", err
	}

	path := filepath.Join(dir, "overlay.json")

	return path, os.WriteFile(path, text, 0o600)
}

// verify checks that the edited files give each changed schema one more version, that its steps lead
// back to the frozen shape, that no other version changes, and that the service can start.
func (o *Options) verify(ctx context.Context, files []file, changes []change) error {
	reports, err := o.probe(ctx, files)
	if err != nil {
		return err
	}

	for _, c := range changes {
		i := slices.IndexFunc(reports, func(r stateprobe.Report) bool { return r.Dir == c.report.Dir && r.Release == c.report.Release })
		if i < 0 {
			return fmt.Errorf("the state test in %s fails", c.report.Dir)
		}

		if problems := slices.Sorted(maps.Values(reports[i].Problems)); len(problems) > 0 {
			return errors.New(problems[0])
		}

		if err := c.verify(&reports[i], changes); err != nil {
			return err
		}
	}

	return startable(reports)
}

func (c *change) verify(after *stateprobe.Report, all []change) error {
	for _, s := range after.Schemas {
		if s.Name == c.Name && (s.Head != c.Head+1 || s.Shapes[c.Head] != c.older.String()) {
			return fmt.Errorf("%s: version %d would be %s instead of %s; declare its type with schema.Was",
				c.Name, c.Head, cmp.Or(s.Shapes[c.Head], "missing"), c.older)
		}

		// A seguemap derives the versions of all its schemas from the schema NAME.value, so they may rise when
		// that schema has changed.
		owner, _, _ := strings.Cut(s.Name, ".")
		changed := slices.ContainsFunc(all, func(o change) bool { return o.Name == s.Name || o.Name == owner+".value" })

		// A new handler takes the steps of its type.
		if before := schemaNamed(c.report, s.Name); !changed && c.frozen[s.Name] != nil && before.Head != s.Head {
			return fmt.Errorf("%s shares its version or steps with a changed schema, but has not changed", s.Name)
		}
	}

	return nil
}

// schemaNamed returns the zero value for an unknown name.
func schemaNamed(r *stateprobe.Report, name string) stateprobe.Schema {
	if i := slices.IndexFunc(r.Schemas, func(s stateprobe.Schema) bool { return s.Name == name }); i >= 0 {
		return r.Schemas[i]
	}

	return stateprobe.Schema{}
}
