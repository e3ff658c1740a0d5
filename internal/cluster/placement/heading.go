package placement

import (
	"cmp"
	"maps"
	"slices"

	"github.com/Masterminds/semver/v3"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// Heading returns the release that should receive shards that need a new node, or "" if there are no hosts. During
// a rollout, that is the release that shards are moving to, if it has hosts. Otherwise it is the release with
// the best standing and, among several, that of the host that joined last.
func Heading(t *ownership.Table) string {
	if ro, ok := t.Active(); ok {
		if release := direction(ro); len(Hosts(t, OfRelease(release))) > 0 {
			return release
		}
	}

	hosts := bestStanding(t, rights.Read(t), Hosts(t, Any))
	if len(hosts) == 0 {
		return ""
	}

	last := slices.MaxFunc(hosts, func(a, b segue.NodeID) int { return cmp.Compare(t.Members[a].Inc, t.Members[b].Inc) })

	return t.Members[last].Release
}

// direction returns the release to which a rollout is currently moving shards.
func direction(ro *ownership.Rollout) string {
	if ro.Back() {
		return ro.From
	}

	return ro.To
}

// Releases returns the releases of the hosts of t, newest first, as ordered by
// [CompareReleases].
func Releases(t *ownership.Table) []string {
	found := map[string]bool{}
	for _, id := range Hosts(t, Any) {
		found[t.Members[id].Release] = true
	}

	return slices.SortedFunc(maps.Keys(found), func(a, b string) int { return CompareReleases(b, a) })
}

// CompareReleases compares two releases by semantic versioning, and returns -1, 0 or +1. A
// release that is not a semantic version is older than any that is.
func CompareReleases(a, b string) int {
	va, errA := semver.NewVersion(a)
	vb, errB := semver.NewVersion(b)

	switch {
	case errA == nil && errB == nil && va.Compare(vb) != 0:
		return va.Compare(vb)
	case errA == nil && errB != nil:
		return +1
	case errA != nil && errB == nil:
		return -1
	}

	return cmp.Compare(a, b)
}

// Successor returns the host for a shard whose state was lost with its owner, and counts it in
// load. The shard stays on its owner's release if that has a host, unless a rollback is
// leaving that release.
func Successor(t *ownership.Table, shard segue.ShardID, load Load) (segue.NodeID, bool) {
	release := t.Members[t.At(shard).Owner].Release

	if _, ok := t.Active(); !ok {
		if hosts := Hosts(t, OfRelease(release)); len(hosts) > 0 {
			return load.Take(hosts)
		}
	}

	return load.Take(fallbackHosts(t, release))
}

// fallbackHosts returns the hosts that should receive the shards of a departing node of the given release.
//
// During a forward rollout, it prefers the same release, because only the rollout decides how much moves, then the
// rollout's source release, then its target. During a rollback, it prefers the source release. After a failed
// rollout, it prefers the same release, because an operator must decide which release is right. Otherwise it uses
// [Heading].
func fallbackHosts(t *ownership.Table, release string) []segue.NodeID {
	var order []string

	n := len(t.Rollouts)
	ro, active := t.Active()
	trial, extended := ExtendedTrial(t)

	switch {
	case active && ro.Back():
		order = []string{ro.From, release}
	case active:
		order = []string{release, ro.From, ro.To}
	case extended && release == trial.From:
		order = []string{trial.From} // the shard has failed over, and would have no mirror on the release that crashed
	case n > 0 && t.Rollouts[n-1].Phase == ownership.Failed:
		order = []string{release}
	}

	all := Hosts(t, Any) // lacks a suspended node even if that is the last of its release

	for _, r := range append(order, Heading(t)) {
		if hosts := slices.DeleteFunc(slices.Clone(all), func(id segue.NodeID) bool { return t.Members[id].Release != r }); len(hosts) > 0 {
			return hosts
		}
	}

	return all
}
