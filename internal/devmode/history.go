package devmode

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
)

// A History holds every shape that development builds have given each schema, by name.
type History map[string][]Revision

// A Revision is one shape of a schema. Development nodes use its Version on the wire and on disk, so an edit gets
// a new version even if the version declared in the source is unchanged.
type Revision struct {
	Version  uint32 `json:"version"`
	Declared uint32 `json:"declared"` // the version in the source
	Shape    string `json:"shape"`
	// Changes describes how the previous revision is converted to this one, by matching fields by name.
	Changes []string `json:"changes,omitempty"`
}

// ReadHistory reads a history. A missing file is an empty history.
func ReadHistory(path string) (History, error) {
	h := History{}

	b, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(b, &h)
	}

	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf(`failed to read %s: %w; "segue dev --reset" deletes the development state`, path, err)
	}

	return h, nil
}

// Write replaces the file atomically.
func (h History) Write(path string) error {
	file, err := os.Create(path + ".new")
	if err == nil {
		err = errors.Join(json.NewEncoder(file).Encode(h), file.Sync(), file.Close())
	}

	if err == nil {
		err = os.Rename(file.Name(), path)
	}

	if err != nil {
		return fmt.Errorf("failed to write the schema history: %w", err)
	}

	return nil
}

// Since returns the changes that h has and old has not, as "schema: change", sorted by schema.
func (h History) Since(old History) []string {
	var lines []string

	for _, name := range slices.Sorted(maps.Keys(h)) {
		for i, r := range h[name] {
			for _, change := range r.Changes {
				if i >= len(old[name]) || !slices.Contains(old[name][i].Changes, change) {
					lines = append(lines, name+": "+change)
				}
			}
		}
	}

	return lines
}

// Past returns the revisions that earlier builds gave a schema, oldest first.
func (m *Mode) Past(name string) []Revision { return slices.Clone(m.past[name]) }

// Define records the revisions of a schema in this build.
func (m *Mode) Define(name string, revisions []Revision) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.defined[name] = revisions
}

// Version translates a schema version declared in the source to the Version of the newest revision that declares
// it. If there is no such revision, it returns declared.
func (m *Mode) Version(name string, declared uint32) uint32 {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, r := range slices.Backward(m.defined[name]) {
		if r.Declared == declared {
			return r.Version
		}
	}

	return declared
}

// Save adds this build's revisions to the history file. Call it before any state is written.
func (m *Mode) Save() error {
	m.mu.Lock()
	defer m.mu.Unlock()

	all := History{}
	maps.Copy(all, m.past)
	maps.Copy(all, m.defined)

	return all.Write(m.History)
}
