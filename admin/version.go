package admin

import (
	"context"
	"net/http"
	"runtime"
	"runtime/debug"

	"github.com/segue-cluster/segue"
)

// shortCommit is the number of digits of a commit that are shown.
const shortCommit = 12

// BuildVersion returns the build information of the calling program. App, Release and Node are
// empty.
func BuildVersion() Version {
	v := Version{Segue: segue.Version, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}

	info, ok := debug.ReadBuildInfo()
	if !ok {
		return v
	}

	dirty := ""

	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Commit = s.Value[:min(len(s.Value), shortCommit)]
		case "vcs.modified":
			if s.Value == "true" {
				dirty = "+dirty"
			}
		}
	}

	if v.Commit != "" {
		v.Commit += dirty
	}

	return v
}

// ReleaseVersions are the schemas of a release.
type ReleaseVersions struct {
	Release

	// Versions maps each schema to its newest version. The key is KIND for a state, KIND.NAME for a message and
	// KIND.NAME.reply for a reply. It is empty if no node of the release responds.
	Versions map[string]uint32 `json:"versions"`
}

// Version is the build information of a node or client.
type Version struct {
	Segue    string `json:"segue"`    // version of this module
	Commit   string `json:"commit"`   // of the build, "" if unknown
	Go       string `json:"go"`       // toolchain
	Platform string `json:"platform"` // os/arch
	App      string `json:"app,omitempty"`
	Release  string `json:"release,omitempty"`
	Node     string `json:"node,omitempty"` // name
}

// Versions returns the releases with their schemas.
func (c *Client) Versions(ctx context.Context) ([]ReleaseVersions, error) {
	return fetch[[]ReleaseVersions](ctx, c, http.MethodGet, "/v1/versions", nil)
}

// Version returns the node's build information.
func (c *Client) Version(ctx context.Context) (Version, error) {
	return fetch[Version](ctx, c, http.MethodGet, "/v1/version", nil)
}
