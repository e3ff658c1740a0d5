// Package builds decides which release a build is. A name belongs to the first build that claims it, and to the builds of the
// same commit for other platforms. Any other build with that name becomes a release of its own. The package is pure.
package builds

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/text/releasename"
)

// A Build identifies a program. It is part of the wire format.
type Build struct {
	ID       string `msgpack:"i"` // differs between platforms
	Platform string `msgpack:"p"`
	Commit   string `msgpack:"c"` // "" without version-control data
}

// A Simulated network also decides which build its node runs.
type Simulated interface{ Build() Build }

// A Claim is a node's request to run as a release. It is part of the wire format.
type Claim struct {
	Build   Build  `msgpack:"b"`
	Given   string `msgpack:"g"` // the name that the program and its settings give
	Release string `msgpack:"r"` // Given, or a name that was derived from it
}

// Rebuilt returns the name that the build gets if the given one belongs to another.
func (c Claim) Rebuilt() string { return releasename.Rebuilt(c.Given, c.Build.ID) }

// Resolve returns the release of a claim, and the list of builds that records it. A release of the given name that the list
// lacks counts as another build if unlistedDiffer is set.
func Resolve(t *ownership.Table, c Claim, unlistedDiffer bool) (release string, list []notes.Built) {
	list = notes.Builds.Read(t).Value
	sibling := -1 // the latest release of the same name and commit

	for i, b := range list {
		switch {
		case b.Given != c.Given:
		case b.IDs[c.Build.Platform] == c.Build.ID:
			return b.Release, list
		case b.Commit == c.Build.Commit:
			sibling = i
		}
	}

	own := notes.Built{Release: c.Release, Given: c.Given, Commit: c.Build.Commit, IDs: map[string]string{c.Build.Platform: c.Build.ID}}
	listed := slices.ContainsFunc(list, func(b notes.Built) bool { return b.Release == c.Release || b.Given == c.Release })
	deployed := slices.ContainsFunc(t.Rollouts, func(ro ownership.Rollout) bool { return ro.From == c.Given || ro.Target() == c.Given })

	switch {
	case sibling >= 0 && list[sibling].IDs[c.Build.Platform] == "":
		own.Release = list[sibling].Release
		maps.Copy(own.IDs, list[sibling].IDs)
		list = slices.Delete(list, sibling, sibling+1)
	case listed, unlistedDiffer && c.Release == c.Given && (deployed || hosted(t, c.Given)):
		own.Release = c.Rebuilt()
	}

	for !notes.Builds.Fits(append(list, own)) && len(list) > 0 {
		oldest := max(slices.IndexFunc(list, func(b notes.Built) bool { return !hosted(t, b.Release) }), 0)
		list = slices.Delete(list, oldest, oldest+1)
	}

	return own.Release, append(list, own)
}

// hosted reports whether a release has a host among the members, running or not.
func hosted(t *ownership.Table, release string) bool {
	for _, m := range t.Members {
		if m.Hosting && m.Release == release {
			return true
		}
	}

	return false
}
