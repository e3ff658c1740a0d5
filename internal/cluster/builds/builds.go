// Package builds decides which release a build is. A name belongs to the first build that claims it, and to the builds of the
// same commit for other platforms. Any other build with that name becomes a release of its own. The package is pure.
package builds

import (
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/internal/text/releasename"
)

// A Build identifies a program. It is part of the wire format.
type Build struct {
	ID       string `json:"id" msgpack:"i"` // differs between platforms
	Platform string `json:"platform" msgpack:"p"`
	Commit   string `json:"commit" msgpack:"c"` // "" without version-control data
}

// A Simulated network also decides which build its node runs.
type Simulated interface{ Build() Build }

// A Claim is a node's request to run as a release. It is part of the wire format.
type Claim struct {
	Build   Build  `json:"build" msgpack:"b"`
	Given   string `json:"given" msgpack:"g"`   // the name that the program and its settings give
	Release string `json:"release" msgpack:"r"` // Given, or a name that was derived from it
}

// Rebuilt returns the name that the build gets if the given one belongs to another.
func (c Claim) Rebuilt() string { return releasename.Rebuilt(c.Given, c.Build.ID) }

// A release without hosts is being deployed for joinTime after its first claim.
const joinTime = 2 * time.Minute

// A View is what a claim is resolved with.
type View struct {
	Table *ownership.Table
	Now   time.Time
	// Storage is the claimant's. If it is shared, Former has the releases of earlier clusters on it, if [NeedsFormer].
	Storage ownership.Storage
	Former  []notes.Built
	// Joined is set if the claimant is a member already, so that a host with its name is no sign of another build.
	Joined bool
}

// NeedsFormer reports whether the list of builds may lack those that a shared store has.
func NeedsFormer(t *ownership.Table) bool {
	return !slices.ContainsFunc(notes.Builds.Read(t).Value, func(b notes.Built) bool { return b.Storage == ownership.StorageShared })
}

// Resolve returns the release of a claim, and the list of builds that records it.
func (v View) Resolve(c Claim) (release string, list []notes.Built) {
	list = notes.Builds.Read(v.Table).Value

	for _, former := range slices.Backward(v.Former) {
		if !slices.ContainsFunc(list, func(b notes.Built) bool { return b.Release == former.Release }) {
			list = slices.Insert(list, 0, former)
		}
	}

	sibling := -1 // the latest release that may have the same source

	for i, b := range list {
		switch {
		case b.Given != c.Given:
		case b.IDs[c.Build.Platform] == c.Build.ID:
			return b.Release, list
		case b.Commit == c.Build.Commit && len(b.IDs) > 0 && (b.Commit != "" || v.current(&b)):
			sibling = i
		}
	}

	own := notes.Built{Release: c.Release, Given: c.Given, Commit: c.Build.Commit, At: v.Now.UnixMilli(), Storage: v.Storage}
	own.IDs = map[string]string{c.Build.Platform: c.Build.ID}

	switch {
	case sibling >= 0 && list[sibling].IDs[c.Build.Platform] == "":
		own.Release = list[sibling].Release
		maps.Copy(own.IDs, list[sibling].IDs)
		list = slices.Delete(list, sibling, sibling+1)
	case v.taken(list, c):
		own.Release = c.Rebuilt()
	}

	for !notes.Builds.Fits(append(list, own)) && len(list) > 0 {
		oldest := max(slices.IndexFunc(list, func(b notes.Built) bool { return !hosted(v.Table, b.Release) }), 0)
		list = slices.Delete(list, oldest, oldest+1)
	}

	return own.Release, append(list, own)
}

// current reports whether a release runs or is being deployed. Without a commit, nothing else suggests that a build belongs to it.
func (v View) current(b *notes.Built) bool {
	deployed := hosted(v.Table, b.Release) || v.Now.Sub(time.UnixMilli(b.At)) < joinTime

	return deployed && rights.Read(v.Table).Recorded(b.Release).Standing != admin.Rejected
}

// taken reports whether the name that a claim proposes belongs to another build, which the list may lack.
func (v View) taken(list []notes.Built, c Claim) bool {
	if slices.ContainsFunc(list, func(b notes.Built) bool { return b.Release == c.Release || b.Given == c.Release }) {
		return true
	}

	deployed := slices.ContainsFunc(v.Table.Rollouts, func(ro ownership.Rollout) bool {
		return ro.From == c.Given || ro.Target() == c.Given
	})

	return !v.Joined && c.Release == c.Given && (deployed || hosted(v.Table, c.Given))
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
