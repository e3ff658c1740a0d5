package preflight

import (
	"regexp"

	"github.com/Masterminds/semver/v3"
)

// pseudoVersion matches the commit time and hash that the go command appends to the preceding tag.
var pseudoVersion = regexp.MustCompile(`[-.](\d{14})-[0-9a-f]{12}(\+|$)`)

// untagged matches the releases of builds without a preceding tag, or without version-control data.
var untagged = regexp.MustCompile(`^\d+\.0\.0-(devel|\d{14}-[0-9a-f]{12})(\+|$)`)

// knownOlder reports whether the version strings show that release precedes other. A build that saw no Git tag, as
// in a shallow clone or a worktree, has the lowest version however new it is, so it is compared by commit time.
func knownOlder(release, other string) bool {
	if untagged.MatchString(release) || untagged.MatchString(other) {
		a, b := pseudoVersion.FindStringSubmatch(release), pseudoVersion.FindStringSubmatch(other)

		return a != nil && b != nil && a[1] < b[1]
	}

	a, errA := semver.NewVersion(release)
	b, errB := semver.NewVersion(other)

	return errA == nil && errB == nil && a.LessThan(b)
}
