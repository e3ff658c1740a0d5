//go:build kubernetes && linux

package kubernetes_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// kubeFlags shorten the build, and give Kubernetes the version that kube/go.mod requires.
var kubeFlags = []string{
	"-gcflags=all=-dwarf=false -l",
	"-ldflags=-s -w -X k8s.io/component-base/version.gitVersion=v1.37.3" +
		" -X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=37",
}

// buildKube returns the binary of the module kube, which it builds unless the user's cache directory has it.
func buildKube() (string, error) {
	path, err := kubePath()
	if err != nil {
		return "", err
	}

	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}

	lock, err := os.Open(filepath.Dir(path))
	if err != nil {
		return "", err
	}
	defer lock.Close()

	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", lock.Name(), err)
	}

	if _, err := os.Stat(path); err == nil {
		return path, nil
	}

	fmt.Fprintf(os.Stderr, "building %s; with an empty build cache, this takes about 25 CPU minutes\n", path)

	_, err = fleet.Output(context.Background(), fleet.Command{
		Dir:  "kube",
		Args: append([]string{"go", "build", "-o", path + ".part"}, kubeFlags...),
		Env:  []string{"GOFLAGS=-buildvcs=false", "GOWORK=off", "CGO_ENABLED=0", "GOGC=400"},
	})
	if err != nil {
		return "", err
	}

	return path, os.Rename(path+".part", path)
}

// kubePath names the binary after its sources and flags.
func kubePath() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}

	key := sha256.New()
	fmt.Fprintln(key, kubeFlags)

	for _, name := range []string{"go.mod", "go.sum", "main.go"} {
		content, err := os.ReadFile(filepath.Join("kube", name))
		if err != nil {
			return "", err
		}

		key.Write(content)
	}

	return filepath.Join(cache, "segue", fmt.Sprintf("kube-%x", key.Sum(nil)[:8])), nil
}

// downloadModules fetches the dependencies of this version and of the previous release, which the tests build without a network.
func downloadModules() error {
	const download = `set -e
		go mod download
		go -C "$(.ci/previous)" mod download`

	_, err := fleet.Output(context.Background(), fleet.Command{Dir: root, Args: []string{"sh", "-c", download}})

	return err
}
