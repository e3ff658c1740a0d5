//go:build container

package kube_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/cluster/identity"
	"github.com/segue-cluster/segue/internal/fleet"
	"github.com/segue-cluster/segue/internal/fleet/fleettest"
)

// patience bounds every wait. It is reached only when a test fails.
const patience = 6 * time.Minute

func TestMain(m *testing.M) { fleettest.Main(m, nil) }

func program(t *testing.T, name string) string {
	t.Helper()

	return filepath.Join(fleettest.Shared(t, "programs", func(dir string) {
		fleettest.Run(t, fleet.Build("../../.ci/chartcheck", dir))

		service := fleet.Build(".", dir, "-trimpath", "./testdata/service")
		service.Env = []string{"CGO_ENABLED=0"}
		fleettest.Run(t, service)
	}), name)
}

func command(ctx context.Context, name string, args ...string) (string, error) {
	return fleet.Output(ctx, fleet.Command{Args: append([]string{name}, args...)})
}

// run also works during cleanup, when the context of the test has ended.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()

	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	out, err := command(ctx, name, args...)
	fleettest.Must(t, err)

	return out
}

func eventually(t *testing.T, what string, check func() error) {
	t.Helper()

	began := time.Now()
	fleettest.Until(t, fleet.Poller{Timeout: patience, Interval: 250 * time.Millisecond}, what, check)
	t.Logf("%s after %v", what, time.Since(began).Round(time.Second))
}

// buildImages builds an image per release, which has that fault. The images contain the
// pod's volumes, with the owners and modes that the kubelet would give them.
func buildImages(t *testing.T, repository string, spec podSpec, faults map[string]string) {
	t.Helper()

	dir := t.TempDir()
	must := func(err error) { fleettest.Must(t, err) }

	must(os.Link(program(t, "service"), filepath.Join(dir, "service")))

	for _, m := range spec.Containers[0].VolumeMounts {
		path := filepath.Join(dir, "root", m.MountPath)
		must(os.MkdirAll(path, 0o755))

		source := spec.Volumes[slices.IndexFunc(spec.Volumes, func(v volume) bool { return v.Name == m.Name })]
		if source.Secret == nil {
			must(os.Chmod(path, 0o777))

			continue
		}

		must(os.WriteFile(filepath.Join(path, "cookie"), []byte(identity.GenerateCookie()), 0o600))
		must(os.Chmod(filepath.Join(path, "cookie"), source.Secret.DefaultMode|0o040))
	}

	must(os.WriteFile(filepath.Join(dir, "Dockerfile"), fmt.Appendf(nil, `FROM scratch
COPY --chown=0:%d root /
COPY service /
ENTRYPOINT ["/service"]
ARG RELEASE
ARG FAULT
ENV RELEASE=$RELEASE FAULT=$FAULT
`, spec.SecurityContext.FSGroup), 0o600))

	for release, fault := range faults {
		image := repository + ":" + release
		run(t, "docker", "build", "--quiet", "--build-arg", "RELEASE="+release, "--build-arg", "FAULT="+fault, "--tag", image, dir)
		t.Cleanup(func() { run(t, "docker", "image", "rm", image) })
	}
}
