package preflight

import (
	"os"
	"path/filepath"
	"testing"
)

// A node's free memory is the memory available on its machine.
func TestMemory(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	write := func(name, text string) string {
		t.Helper()

		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}

		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		return path
	}

	if got := machineMemory(write("meminfo", "MemTotal:       24683676 kB\nMemAvailable:   2048 kB\n")); got != 2<<20 {
		t.Errorf("the machine has %d bytes left, want %d", got, 2<<20)
	}

	if got := machineMemory(filepath.Join(dir, "none")); got != 0 {
		t.Errorf("a system that does not say it has %d bytes left", got)
	}
}

// Nodes that share what their machine has left count it once.
func TestWeighed(t *testing.T) {
	t.Parallel()

	old := []*HeadroomResponse{{Used: 300, Free: 1}, {Used: 200}}

	for name, c := range map[string]struct {
		next  []*HeadroomResponse
		free  uint64
		known bool
	}{
		"one machine":      {[]*HeadroomResponse{{Free: 400}, {Free: 390}, {Free: 50, Own: true}}, 450, true},
		"two machines":     {[]*HeadroomResponse{{Free: 400}, {Free: 390}, {Free: 50, Own: true}}, 840, true},
		"one does not say": {[]*HeadroomResponse{{Free: 400}, {}, {Free: 50}}, 0, false},
	} {
		hosts := []string{"a", "a", "a"}
		if name == "two machines" {
			hosts[1] = "b"
		}

		need, free, known := sumHeadroom(old, c.next, hosts)
		if free != c.free || known != c.known || (known && need != 500) {
			t.Errorf("%s: %d bytes are needed and %d left, known: %v; want 500 and %d, %v", name, need, free, known, c.free, c.known)
		}
	}
}
