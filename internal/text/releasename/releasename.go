// Package releasename combines the version of a program and the revision of its configuration into the name of a
// release, such as "1.4.0+cfg.7d4b9c". The revision is semver build metadata, so every version of Segue treats the
// name as a distinct release, and orders it by its version.
package releasename

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"
)

const (
	marker        = "cfg."
	rebuiltMarker = "build-"
	digestBytes   = 5
)

var (
	verbatim = regexp.MustCompile(`^[0-9A-Za-z-]{1,12}$`)
	revised  = regexp.MustCompile(`^(?:([^+]+)\+|(.+\+.+)\.)cfg\.[0-9A-Za-z-]{1,12}$`)
)

// Join returns the name of a release. If the revision starts with the version, like the systemd instance name
// "1.4.0-blue", that part is dropped. The rest is hashed if it is long or has characters other than letters,
// digits and hyphens.
func Join(version, revision string) string {
	revision = strings.TrimPrefix(revision, version+"-")
	if revision == "" || revision == version {
		return version
	}

	if !verbatim.MatchString(revision) {
		sum := sha256.Sum256([]byte(revision))
		revision = hex.EncodeToString(sum[:digestBytes])
	}

	if strings.Contains(version, "+") {
		return version + "." + marker + revision
	}

	return version + "+" + marker + revision
}

// Rebuilt returns the name of a build whose given name belongs to another build. Its ID takes the place of a revision.
func Rebuilt(given, id string) string {
	sum := sha256.Sum256([]byte(given + " " + id))

	return Join(Version(given), rebuiltMarker+hex.EncodeToString(sum[:3]))
}

// IsRebuilt reports whether a name is a result of [Rebuilt].
func IsRebuilt(release string) bool { return strings.Contains(release, marker+rebuiltMarker) }

// Version returns a release's name without its revision.
func Version(release string) string {
	if m := revised.FindStringSubmatch(release); m != nil {
		return m[1] + m[2]
	}

	return release
}

// SameVersion reports whether two releases differ at most in their configuration.
func SameVersion(a, b string) bool { return Version(a) == Version(b) }

// Matches reports whether an operator's text is the name or the version of a release.
func Matches(release, text string) bool { return release == text || Version(release) == text }
