//go:build kubernetes && linux

package kubernetes_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// podLogs has a link to the log of each container, named NAMESPACE_POD_UID_RESTART.log.
var podLogs = filepath.Join(work, "pods")

// keepPodLogs keeps the logs of pods, which the kubelet deletes with them.
func keepPodLogs() {
	os.Mkdir(podLogs, 0o755)

	for range time.Tick(2 * time.Second) {
		linkPodLogs()
	}
}

func linkPodLogs() {
	paths, _ := filepath.Glob(filepath.Join(work, "machines", "*", "log", "pods", "*", "*", "*.log"))

	for _, path := range paths {
		podDir := filepath.Dir(filepath.Dir(path))
		os.Link(path, filepath.Join(podLogs, filepath.Base(podDir)+"_"+filepath.Base(path))) // most links exist already
	}
}

// logs returns the output of all containers that pods with a name have run, even deleted pods. The name "*" selects all.
func (i *installation) logs(podName string) string {
	linkPodLogs()

	var text strings.Builder

	paths, _ := filepath.Glob(filepath.Join(podLogs, i.namespace+"_"+podName+"_*"))
	for _, path := range paths {
		content, _ := os.ReadFile(path)
		text.Write(content)
	}

	return text.String()
}

// dump saves the pods, events, logs and status of the installation, for the diagnosis of a failure.
func (i *installation) dump() {
	dir := filepath.Join(root, "dist", "kubernetes", i.t.Name())
	files := map[string]string{}

	record := func(file string, args ...string) {
		out, err := i.try(args...)
		if err != nil {
			out = err.Error()
		}

		files[file] += fmt.Sprintf("$ %s\n%s\n\n", strings.Join(args, " "), out)
	}

	for _, p := range i.allPods() {
		files["readyz.txt"] += fmt.Sprintf("%v\n%s\n\n", p, p.ops("/readyz?verbose"))
	}

	record("pods.txt", "kubectl", "get", "pods,replicasets,statefulsets,nodes", "--output=wide")
	record("pods.yaml", "kubectl", "get", "pods", "--output=yaml")
	record("events.txt", "kubectl", "get", "events", "--sort-by=.lastTimestamp")

	// An exec on a machine without power would wait for a minute.
	for _, p := range where(i.pods(), func(p pod) bool { return p.Status.Phase == "Running" }) {
		record("status.txt", "timeout", "10", "kubectl", "exec", p.name(), "--", "/segue", "status")
	}

	linkPodLogs()

	logs, _ := filepath.Glob(filepath.Join(podLogs, i.namespace+"_*"))
	for _, path := range logs {
		content, _ := os.ReadFile(path)
		files[strings.TrimPrefix(filepath.Base(path), i.namespace+"_")] = string(content)
	}

	if err := errors.Join(os.RemoveAll(dir), writeFiles(dir, files), saveClusterLogs(filepath.Join(dir, "cluster"))); err != nil {
		i.t.Error(err)
	}

	i.t.Logf("see %s", dir)
}

// saveClusterLogs copies the logs of the control plane and of the machines.
func saveClusterLogs(dir string) error {
	files := map[string]string{}

	for _, pattern := range []string{"*.log", "machines/*/*.log"} {
		paths, _ := filepath.Glob(filepath.Join(work, pattern))
		for _, path := range paths {
			content, _ := os.ReadFile(path)
			files[strings.TrimPrefix(path, work)] = string(content)
		}
	}

	return writeFiles(dir, files)
}
