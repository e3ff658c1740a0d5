package lock

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
)

// A Release is the input of [File.Freeze].
type Release struct {
	// Number identifies the release under development, which may change only the versions that
	// it froze itself. Required.
	Number string
	// Schemas describes the release's states, messages and replies.
	Schemas []schema.Schema
	// Fixtures returns the fixtures of one version, sorted by name. Optional.
	Fixtures func(kind string, v schema.Version) ([]Fixture, error)
}

// Freeze returns f with a release's new versions added. It refuses to change versions that
// earlier releases froze, and reports every such change. Notes and op descriptions are updated
// from the code.
func (f *File) Freeze(r Release) (*File, error) {
	if len(strings.Fields(r.Number)) != 1 {
		return nil, fmt.Errorf("%q is not a valid release version", r.Number)
	}

	var (
		next File
		errs []error
	)

	here := make(map[string]bool, len(r.Schemas))

	for _, s := range r.Schemas {
		if here[s.Name()] {
			continue
		}

		here[s.Name()] = true

		k := Kind{Name: s.Name()}
		if old := f.kind(k.Name); old != nil {
			k.Versions = slices.Clone(old.Versions)
		}

		errs = append(errs, k.freeze(r, schema.History(s)))
		next.Kinds = append(next.Kinds, k)
	}

	for _, k := range f.Kinds {
		k.Versions = k.shipped(r.Number)
		if !here[k.Name] && len(k.Versions) > 0 {
			k.Oldest, k.Head = 0, 0
			next.Kinds = append(next.Kinds, k)
		}
	}

	slices.SortFunc(next.Kinds, func(a, b Kind) int { return cmp.Compare(a.Name, b.Name) })

	if err := errors.Join(errs...); err != nil {
		return nil, err
	}

	next.handlers = f.freezeHandlers(r)

	return &next, nil
}

// shipped returns the versions that were frozen before the given release.
func (k *Kind) shipped(release string) []Version {
	n := len(k.Versions)
	for n > 0 && k.Versions[n-1].Since == release {
		n--
	}

	return k.Versions[:n:n]
}

// freeze adds the versions in history to those that earlier releases froze.
func (k *Kind) freeze(r Release, history []schema.Revision) error {
	k.Oldest, k.Head = history[0].Version, history[len(history)-1].Version
	k.Versions = k.shipped(r.Number)

	if err := k.compare(r.Number, history); err != nil {
		return err
	}

	for _, rev := range history {
		v := k.at(rev.Version)
		if v == nil {
			if n := len(k.Versions); n > 0 && rev.Version != k.Versions[n-1].Version+1 {
				return fmt.Errorf("kind %q: version %d does not follow the last frozen version, %d",
					k.Name, rev.Version, k.Versions[n-1].Version)
			}

			k.Versions = append(k.Versions, Version{Since: r.Number})
			v = &k.Versions[len(k.Versions)-1]
		} else if rev.Step.To == 0 { // the code no longer has the step to this version; keep its description
			rev.Step, rev.Exit = v.Step, v.Exit
		}

		v.Revision = rev

		if err := v.addFixtures(k.Name, r); err != nil {
			return err
		}
	}

	return nil
}

// addFixtures records the current fixtures of v. It fails if a fixture that an earlier release froze is missing or
// has changed.
func (v *Version) addFixtures(kind string, r Release) error {
	if r.Fixtures == nil {
		return nil
	}

	there, err := r.Fixtures(kind, v.Version)
	if err != nil {
		return err
	}

	for _, x := range v.Fixtures {
		if !slices.Contains(there, x) {
			return fmt.Errorf("kind %q: fixture %s of version %d is missing "+
				"or differs from the one that release %s froze: restore the file",
				kind, x.Name, v.Version, v.Since)
		}
	}

	v.Fixtures = there

	return nil
}
