//go:build kubernetes && linux

package kubernetes_test

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// repository names the images of testdata/service. Each also has the CLI, as /segue.
const repository = "service"

// These are the tags of the images, which are also the names of their releases.
const (
	former       = "0.9.0" // exists only after buildFormer
	first        = "1.0.0"
	second       = "1.0.1"
	third        = "1.0.2"
	erring       = "1.1.0" // fails every donation
	crashing     = "1.2.0" // exits at its tenth donation
	incompatible = "1.3.0" // changes the type of a field
	miscounting  = "1.3.1" // answers queries differently
	unstartable  = "1.4.0" // exits at its start
	damaging     = "1.4.1" // passes its rollout, and erases the limit of an account that deposits a voucher
	fixed        = "1.5.0" // a good release after the bad ones
)

var (
	faults = map[string]string{
		first: "", second: "", third: "", fixed: "",
		erring: "errors", crashing: "crash", incompatible: "incompatible", miscounting: "answers", unstartable: "start",
		damaging: "limits",
	}

	imageArchive = filepath.Join(inMemory, "images.tar")
)

// buildImages writes the archive that every machine imports.
func buildImages() error {
	busybox, err := exec.LookPath("busybox")
	if err != nil {
		return err
	}

	a := newArchive()

	if err := a.add(map[string]string{"pause:1": `"Entrypoint": ["/busybox", "sleep", "1000d"]`}, busybox); err != nil {
		return err
	}

	if err := a.addService(root, bin, faults); err != nil {
		return err
	}

	return a.write(imageArchive)
}

// buildFormer gives the shared machines an image with the tag, built from the previous release. It returns the
// chart of that release.
func buildFormer(t *testing.T, tag string) string {
	t.Helper()

	source, programs := fleettest.PreviousSource(t), t.TempDir()
	a, path := newArchive(), filepath.Join(programs, "images.tar")

	fleettest.Must(t, a.addService(source, programs, map[string]string{tag: ""}))
	fleettest.Must(t, a.write(path))

	for _, m := range shared.machines {
		fleettest.Must(t, m.importImages(path))
	}

	return filepath.Join(source, "deploy", "helm", "segue")
}

// An archive holds images of one layer each, in the format of "docker save".
type archive struct {
	files    map[string][]byte
	manifest []string
}

func newArchive() *archive { return &archive{files: map[string][]byte{}} }

// addService builds the service and the CLI from source into the directory programs, and adds an image for each release.
func (a *archive) addService(source, programs string, faultByRelease map[string]string) error {
	service, cli := filepath.Join(programs, "service"), filepath.Join(programs, "segue")

	for program, target := range map[string]string{service: "test/platform/kubernetes/testdata/service/main.go", cli: "./cmd/segue"} {
		if err := buildProgram(source, target, program); err != nil {
			return err
		}
	}

	configs := map[string]string{}
	for release, fault := range faultByRelease {
		configs[repository+":"+release] = fmt.Sprintf(`"Entrypoint": ["/service"], "Env": ["RELEASE=%s", "FAULT=%s", %q]`,
			release, fault, oneThread)
	}

	return a.add(configs, service, cli)
}

// buildProgram builds a target in the directory source for an image.
func buildProgram(source, target, program string) error {
	_, err := fleet.Output(context.Background(), fleet.Command{
		Dir: source, Env: []string{"CGO_ENABLED=0"},
		Args: []string{"go", "build", "-buildvcs=false", "-trimpath", "-ldflags=-s -w", "-o", program, target},
	})

	return err
}

// add adds images that have the same programs in their root directory. The map configs gives the JSON fields of each image's
// configuration, by image name.
func (a *archive) add(configs map[string]string, programs ...string) error {
	files := map[string][]byte{}

	for _, path := range programs {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}

		files[filepath.Base(path)] = content
	}

	layer, err := tarOf(files)
	if err != nil {
		return err
	}

	digest := fmt.Sprintf("%x", sha256.Sum256(layer))
	a.files[digest] = layer

	for image, config := range configs {
		name := fmt.Sprint(len(a.manifest), ".json")
		a.files[name] = fmt.Appendf(nil, `{"architecture": %q, "os": "linux", "config": {%s}, "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}`,
			runtime.GOARCH, config, digest)
		a.manifest = append(a.manifest, fmt.Sprintf(`{"Config": %q, "RepoTags": [%q], "Layers": [%q]}`, name, image, digest))
	}

	return nil
}

func (a *archive) write(path string) error {
	a.files["manifest.json"] = []byte("[" + strings.Join(a.manifest, ",") + "]")

	content, err := tarOf(a.files)
	if err != nil {
		return err
	}

	return os.WriteFile(path, content, 0o644)
}

func tarOf(files map[string][]byte) ([]byte, error) {
	var (
		buffer bytes.Buffer
		errs   []error
	)

	w := tar.NewWriter(&buffer)

	for name, content := range files {
		errs = append(errs, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}))
		_, err := w.Write(content)
		errs = append(errs, err)
	}

	errs = append(errs, w.Close())

	return buffer.Bytes(), errors.Join(errs...)
}
