package lock

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
)

// Name is the lock's file name, in the directory of the package that defines the kinds.
const Name = "state.lock"

// FreezeTag is the build tag that excludes state_guard.go, a generated file that stops compiling when a frozen
// type changes. With the tag, the package still builds, so that the lock can be rewritten.
const FreezeTag = "segue_freeze"

// A File is the content of a lock. The zero value has no kinds.
type File struct {
	// Kinds are sorted by name.
	Kinds []Kind

	handlers []handler // empty in a lock of Segue 0.6.0 or earlier
}

// A Kind is the history of one state, message or reply.
type Kind struct {
	// Name of the schema.
	Name string
	// Oldest and Head are the range of versions that the release reads. Both are 0 if the kind
	// was removed.
	Oldest, Head schema.Version
	// Versions lists every frozen version, without gaps, oldest first.
	Versions []Version
}

// A Version is the lock's entry for one version of a kind.
type Version struct {
	schema.Revision

	// Since is the release that froze it.
	Since string
	// Fixtures are sorted by name.
	Fixtures []Fixture

	stated schema.Fingerprint // the fingerprint stated in the file
}

// A Fixture is an immutable file with an encoded state of one version.
type Fixture struct {
	Name string
	Sum  [sha256.Size]byte
}

// kind returns the history of the named kind, or nil if there is none.
func (f *File) kind(name string) *Kind {
	i, ok := slices.BinarySearchFunc(f.Kinds, name, func(k Kind, name string) int { return strings.Compare(k.Name, name) })
	if !ok {
		return nil
	}

	return &f.Kinds[i]
}

// at returns a version of k, nil if it was not frozen.
func (k *Kind) at(v schema.Version) *Version {
	if len(k.Versions) == 0 || v < k.Versions[0].Version || v > k.Versions[len(k.Versions)-1].Version {
		return nil
	}

	return &k.Versions[v-k.Versions[0].Version]
}

// gone reports whether the kind has been removed.
func (k *Kind) gone() bool { return k.Head == 0 }

// Manifests returns the manifests of a release with this lock.
func (f *File) Manifests() []schema.Manifest {
	var ms []schema.Manifest

	for i := range f.Kinds {
		k := &f.Kinds[i]
		if k.gone() {
			continue
		}

		m := schema.Manifest{Kind: k.Name, Oldest: k.Oldest, Head: k.Head}

		for v := k.Oldest; v <= k.Head; v++ {
			r := k.at(v)
			m.Fingerprints = append(m.Fingerprints, r.Shape.Fingerprint())

			if r.Exit != "" && v > k.Oldest {
				m.Exits = append(m.Exits, schema.Exit{From: v - 1, Verdict: r.Exit, Reason: r.Step.Note})
			}
		}

		ms = append(ms, m)
	}

	return ms
}

// Plans compares two releases as a node does before a rollout from old to next. The plans list
// the steps of the side with the higher version.
func Plans(old, next *File) []schema.Plan {
	plans := schema.Compare(old.Manifests(), next.Manifests())

	for i := range plans {
		p := &plans[i]

		higher := next
		if p.Converter == schema.Local {
			higher = old
		}

		for _, way := range [2]schema.Path{p.Up, p.Down} {
			for j, hop := range way {
				step := higher.kind(p.Kind).at(max(hop.From, hop.To)).Step
				way[j].Note, way[j].Ops = step.Note, step.Ops
			}
		}
	}

	return plans
}
