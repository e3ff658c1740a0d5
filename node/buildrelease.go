package node

import (
	"runtime/debug"
	"strings"
)

const unversioned = "0.0.0-devel"

// BuildRelease returns a [Config.Release] from the version-control data that "go build" and
// "go install" embed: the tag of the commit without its "v", or else a pseudo-version with the
// commit's time and hash. Uncommitted changes add "+dirty".
//
// Without that data, as under "go run", in a Git worktree or in an image built without the .git directory, it
// returns "0.0.0-devel". A node then adds an ID of its build to that name. Deploying such a
// build, or one from a shallow clone without tags, does not count as a rollback, although its version may be lower
// than the running one.
func BuildRelease() string {
	info, _ := debug.ReadBuildInfo()

	return releaseOf(info)
}

func releaseOf(info *debug.BuildInfo) string {
	if info == nil || !strings.HasPrefix(info.Main.Version, "v") {
		return unversioned
	}

	return info.Main.Version[1:]
}
