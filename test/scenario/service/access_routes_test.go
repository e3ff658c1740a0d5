//go:build scenarios

package service_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/seguetest"
)

// An apiOperation is a route of the admin API, as its OpenAPI description has it.
type apiOperation struct {
	ID         string `json:"operationId"`
	ReadOnly   bool   `json:"x-read-only-token"`
	Parameters []struct {
		Name string `json:"name"`
		In   string `json:"in"`
	} `json:"parameters"`
	Body struct {
		Content map[string]struct {
			Schema objectSchema `json:"schema"`
		} `json:"content"`
	} `json:"requestBody"`

	method, target string
	fields         []string // of the JSON body
}

type objectSchema struct {
	Ref        string              `json:"$ref"`
	Properties map[string]struct{} `json:"properties"`
}

// apiOperations returns the whole route table, with paths that name existing things.
func apiOperations(t *testing.T, n *seguetest.Node) (list []apiOperation) {
	t.Helper()

	var description struct {
		Paths      map[string]map[string]apiOperation `json:"paths"`
		Components struct {
			Schemas map[string]objectSchema `json:"schemas"`
		} `json:"components"`
	}

	_, text := request(t, n, readToken, http.MethodGet, n.Addrs().Admin+"/v1/openapi.json", "")
	if err := json.Unmarshal([]byte(text), &description); err != nil || len(description.Paths) == 0 {
		t.Fatalf("description %s: %v", text, err)
	}

	values := strings.NewReplacer("{node}", "absent", "{revision}", "1", "{kind}", "cart", "{key}", "0", "{message}", "get")

	for route, methods := range description.Paths {
		for method, op := range methods {
			body := op.Body.Content["application/json"].Schema
			if body.Ref != "" {
				body = description.Components.Schemas[path.Base(body.Ref)]
			}

			op.method, op.target = strings.ToUpper(method), n.Addrs().Admin+values.Replace(route)
			op.fields = slices.Sorted(maps.Keys(body.Properties))
			list = append(list, op)
		}
	}

	slices.SortFunc(list, func(a, b apiOperation) int { return strings.Compare(a.ID, b.ID) })

	return list
}

func TestReadOnlyTokenOnEveryRoute(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(config("1.0.0"))
		fillMemos(t, n, "cart", 1)

		var allowed []string

		for _, op := range apiOperations(t, n) {
			status, text := request(t, n, readToken, op.method, op.target, "")
			if denied := status == http.StatusForbidden; denied == op.ReadOnly || status == http.StatusUnauthorized || strings.Contains(text, private) {
				t.Errorf("%s, described as read-only %t: %d %s", op.ID, op.ReadOnly, status, text)
			}

			if op.ReadOnly {
				allowed = append(allowed, op.ID)
			}
		}

		want := []string{
			"countStoredVersions", "getCookies", "getForecast", "getRaft", "getRollout", "getStatus", "getTop", "getTrouble", "getVersion",
			"listBackups", "listCopies", "listDeadLetters", "listEvents", "listLosses",
			"listMembers", "listOwners", "listQuarantined", "listRollouts", "listVersions", "locateProcess", "planRollout",
		}
		if diff := cmp.Diff(want, allowed); diff != "" {
			t.Errorf("operations open to the read-only token (-want +got):\n%s", diff)
		}

		if list := events(t, n, "operator"); len(list) > 0 {
			t.Errorf("the read-only token caused events: %+v", list)
		}
	})
}

// Each parameter of each restricted route gets a marker, which no route accepts for all of them. The
// audit record must show the marker, unless the parameter can hold state.
func TestEveryRestrictedRouteIsAudited(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(config("1.0.0"))

		var masked []string

		for _, op := range slices.DeleteFunc(apiOperations(t, n), func(op apiOperation) bool { return op.ReadOnly }) {
			names := slices.Clone(op.fields)
			query := ""
			body := `{"unknown":"` + private + `"`

			for _, name := range op.fields {
				body += `,"` + name + `":"marker"`
			}

			for _, p := range op.Parameters {
				if p.In == "query" {
					names, query = append(names, p.Name), query+"&"+p.Name+"=marker"
				}
			}

			before := len(n.Logs())
			request(t, n, adminToken, op.method, op.target+strings.Replace(query, "&", "?", 1), body+"}")

			record := n.Logs()[before:]
			if strings.Count(record, "operator request") != 1 || strings.Contains(record, private) {
				t.Errorf("%s: want one audit record without the unknown field's value:\n%s", op.ID, record)
			}

			for _, name := range names {
				if !strings.Contains(record, name+"=marker") {
					masked = append(masked, op.ID+"."+name)
				}
			}
		}

		if diff := cmp.Diff([]string{"callProcess.body", "discardDeadLettersInBulk.error", "patchProcess.patch", "putProcess.state", "rehearse.messages", "retryDeadLettersInBulk.error"}, masked); diff != "" {
			t.Errorf("parameters that audit records mask (-want +got):\n%s", diff)
		}
	})
}
