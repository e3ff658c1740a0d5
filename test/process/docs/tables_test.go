package docs_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

const diagnostics = "docs/reference/diagnostics.md"

// The generator must not overlook a metric that is declared in an unusual way.
func TestMetricsAreDocumented(t *testing.T) {
	same(t, "metrics", firstCells(read(t, metricsPage)), metricNames(t))
}

func metricNames(t *testing.T) map[string]bool {
	t.Helper()

	return matches(`"(segue_[a-z0-9_]+)"`, metricSources(t)...)
}

func TestSpansAreDocumented(t *testing.T) {
	there := map[string]bool{}
	for name := range matches(`slog\.\w+\("(\w+)"`, append(sources(t, "", `"longest_pause"`), sources(t, "", `slog.String("token"`)...)...) {
		there["segue."+name] = true
	}

	same(t, "attributes of spans", firstCells(section(t, "docs/reference/monitoring.md", "## Traces")), there)
}

func TestAdminPathsAreDocumented(t *testing.T) {
	documented := map[string]bool{}
	for request := range firstCells(section(t, "docs/reference/http-api.md", "## Admin API")) {
		documented[request] = true
	}

	there := map[string]bool{}

	w := httptest.NewRecorder()
	httpapi.Admin(nil, httpapi.Options{}).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/v1/openapi.json", nil))

	var description struct {
		Paths map[string]map[string]struct{} `json:"paths"`
	}
	if err := json.Unmarshal(w.Body.Bytes(), &description); err != nil {
		t.Fatal(err)
	}

	for path, operations := range description.Paths {
		for method := range operations {
			there[strings.ToUpper(method)+" "+path] = true
		}
	}

	for request := range documented {
		if !strings.Contains(request, " /v1/") {
			delete(documented, request) // a parameter
		}
	}

	same(t, "requests of the admin API", documented, there)
}

func TestErrorCodesAreDocumented(t *testing.T) {
	same(t, "error codes", firstCells(read(t, errorsPage)),
		matches(`(?:condition\(|segue\.Code = )"(\w+)"`, append(sources(t, "", `= condition("`), sources(t, "internal/httpapi/", "segue.Code = ")...)...))
}

func TestExitCodesAreDocumented(t *testing.T) {
	same(t, "exit codes", matches(`(?m)^\| (\d+) \|`, section(t, diagnostics, "## CLI exit codes")),
		matches(`(?m)^\t[eE]xit\w+ += (\d+)`, sources(t, "", "// Exit codes.")...))
}

func TestStatesOfMembersAreDocumented(t *testing.T) {
	there := matches(`(?m)^\t\w+ +Code = "(\w+)"`, sources(t, "internal/cluster/membership/", "Code = ")...)
	for state := range matches(`return "(\w+)"`, section(t, "internal/cluster/membership/view.go", "func (m *Member) State() string {")) {
		there[state] = true
	}

	there[phrase.SlowFlag] = true

	same(t, "states of members", firstCells(section(t, diagnostics, "## Member states")), there)
}

func TestEventsAreDocumented(t *testing.T) {
	same(t, "events", firstCells(section(t, diagnostics, "## Events")),
		matches(`(?m)^\t\w+ +Type = "([a-z_.]+)"`, sources(t, "internal/cluster/history/", "Type = ")...))
}
