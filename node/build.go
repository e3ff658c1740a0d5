package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/builds"
)

// buildFile holds the claim that the cluster last confirmed or corrected. It only saves a start, so it is not synced.
const buildFile = "build.json"

const buildIDLen = 12 // hexadecimal digits

// ownBuild identifies this program, and reads its executable at most once.
var ownBuild = sync.OnceValue(func() builds.Build {
	info, _ := debug.ReadBuildInfo()
	executable, _ := os.Executable() // an empty path cannot be opened

	return buildOf(cmp.Or(info, &debug.BuildInfo{}), executable)
})

// buildOf identifies a build by its executable, as far as that can be read. A commit would not do, because it determines neither
// flags nor generated files.
func buildOf(info *debug.BuildInfo, executable string) builds.Build {
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}

	digest := sha256.New()
	digest.Write([]byte(info.String()))

	if file, err := os.Open(executable); err == nil {
		defer file.Close()

		_, _ = io.Copy(digest, file)
	}

	return builds.Build{
		ID:       hex.EncodeToString(digest.Sum(nil))[:buildIDLen],
		Platform: runtime.GOOS + "/" + runtime.GOARCH,
		Commit:   fmt.Sprintf("%.*s", buildIDLen, settings["vcs.revision"]),
	}
}

// build returns the node's build, or the zero value if its name alone makes its release.
func (c Config) build() builds.Build {
	simulated, ok := c.Network.(builds.Simulated)

	switch {
	case len(c.Kinds) == 0, c.rehearsalOnly != "", c.Volatile && !c.AutoRollout:
		return builds.Build{}
	case ok:
		return simulated.Build()
	}

	return ownBuild()
}

// nameRelease gives the node the name that the cluster will most likely confirm for its build.
func (n *Node) nameRelease() error {
	claim := builds.Claim{Build: n.cfg.build(), Given: n.cfg.Release, Release: n.cfg.Release}
	if claim.Build.ID == "" {
		return nil
	}

	var last builds.Claim
	if text, err := os.ReadFile(filepath.Join(n.cfg.DataDir, buildFile)); err == nil && n.cfg.DataDir != "" {
		_ = json.Unmarshal(text, &last)
	}

	unnamed := claim.Given == unversioned || strings.HasSuffix(claim.Given, "+dirty")

	switch {
	case n.cfg.rebuiltAs != "":
		claim.Release = n.cfg.rebuiltAs
	case last.Given == claim.Given && last.Build == claim.Build:
		claim.Release = last.Release
	case last.Given == claim.Given, unnamed && len(claim.Rebuilt()) <= maxReleaseLen:
		claim.Release = claim.Rebuilt()
	}

	if len(claim.Release) > maxReleaseLen {
		return fmt.Errorf("this build is release %q, which exceeds %d bytes; give it a new version", claim.Release, maxReleaseLen)
	}

	n.claim = claim
	n.cfg.Release, n.name.Release = claim.Release, claim.Release

	return nil
}

// rememberRelease stores the name of the node's build in the data directory.
func (n *Node) rememberRelease(ctx context.Context, release string) {
	if n.claim.Build.ID == "" || n.cfg.DataDir == "" {
		return
	}

	text, _ := json.Marshal(builds.Claim{Build: n.claim.Build, Given: n.claim.Given, Release: release}) // strings always encode

	//nolint:gosec // the operator chooses the directory
	if err := os.WriteFile(filepath.Join(n.cfg.DataDir, buildFile), text, 0o600); err != nil {
		n.log.WarnContext(ctx, "failed to store the name of this build's release", "err", err)
	}
}

// prepareRestart lets the next start use the name for which a run has ended, if any. It returns the result of that run.
func (n *Node) prepareRestart(ctx context.Context, result error) error {
	rebuilt, ok := errors.AsType[*cluster.RebuiltError](result)
	if !ok {
		return result
	}

	n.rememberRelease(ctx, rebuilt.Release)

	return fmt.Errorf("%w; start it again on the same data directory, or give it a new version", result)
}
