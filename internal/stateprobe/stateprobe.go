// Package stateprobe lets "segue state freeze" read the schemas of a service. The command builds the
// service's tests with a linker flag, under which schematest.Lock reports the schemas instead of checking them.
// This works even if the developer has edited a type and its conversion steps no longer match.
package stateprobe

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"sync"
)

// LinkerFlag enables the probe. [Variable] then names the directory for the reports.
const (
	LinkerFlag = "-X=github.com/segue-cluster/segue/internal/stateprobe.linked=yes"
	Variable   = "_SEGUE_STATE_PROBE"
)

// linked is set by [LinkerFlag].
var linked string

// Enabled reports whether the program was built with [LinkerFlag].
func Enabled() bool { return linked != "" }

// A Report describes the schemas that one test passes to schematest.Lock.
type Report struct {
	Dir     string   `json:"dir"` // the directory of state.lock
	Release string   `json:"release"`
	Schemas []Schema `json:"schemas"`
	// Types holds the Go types that have their own encoding, by shape.
	Types map[string]Type `json:"types"`
	// Problems holds the error of each invalid schema definition, by schema name. Such a schema is reported
	// without its steps.
	Problems map[string]string `json:"problems"`
	// Refusal says why a node would refuse the service's kinds, apart from Problems.
	Refusal string `json:"refusal,omitempty"`
}

// ErrCannotStart marks a service whose definitions are invalid.
var ErrCannotStart = errors.New("the service cannot start")

// Refused is the placeholder that node.Schemas adds to the schemas of invalid kinds.
type Refused interface{ Refusal() error }

// Handled is the schema of a state, as node.Schemas returns it. It lists the original names of the kind's handlers.
type Handled interface{ Handlers() []string }

// HandlerLine begins the line of a handler in state.lock.
const HandlerLine = "# handler "

// A Schema is one state, message or reply.
type Schema struct {
	Name   string            `json:"name"`
	Type   Type              `json:"type"`
	Head   uint32            `json:"head"`
	Shapes map[uint32]string `json:"shapes"` // by version
}

// A Type names a Go type. It is zero for a type without a name.
type Type struct {
	Package string `json:"package"` // import path
	Name    string `json:"name"`
}

// TypeOf returns the name of t.
func TypeOf(t reflect.Type) Type { return Type{Package: t.PkgPath(), Name: t.Name()} }

var noted = struct {
	mu       sync.Mutex
	types    map[string]Type
	problems map[string]string
}{types: map[string]Type{}, problems: map[string]string{}}

// NoteType records a type for [Report.Types].
func NoteType(shape string, t reflect.Type) {
	noted.mu.Lock()
	defer noted.mu.Unlock()

	noted.types[shape] = TypeOf(t)
}

// NoteProblem records an error for [Report.Problems].
func NoteProblem(schema string, err error) {
	noted.mu.Lock()
	defer noted.mu.Unlock()

	noted.problems[schema] = err.Error()
}

// Write saves a [Report] in the directory that [Variable] names. The state.lock of the schemas must be in the
// working directory.
func Write(release string, schemas []Schema, refusal error) error {
	noted.mu.Lock()
	defer noted.mu.Unlock()

	dir, err := os.Getwd()
	if err != nil {
		return fmt.Errorf("state probe: %w", err)
	}

	file, err := os.CreateTemp(os.Getenv(Variable), "*.report")
	if err != nil {
		return fmt.Errorf("state probe: %w", err)
	}

	r := Report{Dir: dir, Release: release, Schemas: schemas, Types: noted.types, Problems: noted.problems}
	if refusal != nil {
		r.Refusal = refusal.Error()
	}

	return errors.Join(json.NewEncoder(file).Encode(r), file.Close())
}

// Read returns the reports in a directory.
func Read(dir string) ([]Report, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("state probe: %w", err)
	}

	reports := make([]Report, len(entries))

	for i, e := range entries {
		b, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err == nil {
			err = json.Unmarshal(b, &reports[i])
		}

		if err != nil {
			return nil, fmt.Errorf("state probe: %w", err)
		}
	}

	return reports, nil
}
