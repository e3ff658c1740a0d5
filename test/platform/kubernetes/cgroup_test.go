//go:build kubernetes && linux

package kubernetes_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

const cgroupMount = "/sys/fs/cgroup"

// hierarchies returns the one hierarchy of cgroup v2, or those of v1.
func hierarchies() []string {
	if exists(filepath.Join(cgroupMount, "cgroup.controllers")) {
		return []string{cgroupMount}
	}

	var dirs []string

	entries, _ := os.ReadDir(cgroupMount)
	for _, e := range entries {
		if e.IsDir() {
			dirs = append(dirs, filepath.Join(cgroupMount, e.Name()))
		}
	}

	return dirs
}

func exists(path string) bool {
	_, err := os.Stat(path)

	return err == nil
}

// divideCPU creates the run's cgroup with two children of equal weight: one for all pods, and one for this process and its
// descendants. On a busy host, this keeps the pods from starving the kubelets and the control plane, and vice versa.
func divideCPU(run string) error {
	errs := []error{createCgroup(run), createCgroup(run + "/pods"), createCgroup(run + "/control")}

	for _, hierarchy := range hierarchies() {
		if dir := filepath.Join(hierarchy, run, "control"); hierarchy == cgroupMount || exists(filepath.Join(dir, "cpu.shares")) {
			errs = append(errs, os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte("0"), 0))
		}
	}

	return errors.Join(errs...)
}

// createCgroup creates a cgroup whose parent exists. It gets ten times the default CPU weight, so that compilers do not starve it.
func createCgroup(name string) error {
	var errs []error

	for _, hierarchy := range hierarchies() {
		dir := filepath.Join(hierarchy, name)
		if hierarchy == cgroupMount {
			errs = append(errs, os.WriteFile(filepath.Join(dir, "..", "cgroup.subtree_control"), []byte("+cpu +cpuset +memory +pids"), 0))
		}

		errs = append(errs, os.Mkdir(dir, 0o755))

		settings := map[string][]byte{"cpu.shares": []byte("10240"), "cpu.weight": []byte("1000")}
		settings["cpuset.cpus"], _ = os.ReadFile(filepath.Join(dir, "..", "cpuset.cpus"))
		settings["cpuset.mems"], _ = os.ReadFile(filepath.Join(dir, "..", "cpuset.mems"))

		for file, value := range settings {
			if path := filepath.Join(dir, file); exists(path) {
				errs = append(errs, os.WriteFile(path, value, 0))
			}
		}
	}

	return errors.Join(errs...)
}

// removeCgroup removes a cgroup that has no processes, with its descendants.
func removeCgroup(name string) error {
	var dirs []string

	for _, hierarchy := range hierarchies() {
		filepath.WalkDir(filepath.Join(hierarchy, name), func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() {
				dirs = append(dirs, path)
			}

			return nil
		})
	}

	var errs []error

	for _, dir := range slices.Backward(dirs) {
		errs = append(errs, os.NewSyscallError("rmdir "+dir, syscall.Rmdir(dir)))
	}

	return errors.Join(errs...)
}
