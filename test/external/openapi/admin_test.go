package openapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"iter"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

func noon() time.Time { return time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC) }

func example() *apitest.Backend { return apitest.New(apitest.Example(noon())) }

func request(h http.Handler, method, target, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(context.Background(), method, "http://127.0.0.1:7950"+target, strings.NewReader(body)))

	return w
}

// A sample is a request that succeeds against the example cluster.
type sample struct {
	query, body string
	prepare     func(*apitest.Cluster)
}

// emptyBackups saves and restores a cluster without processes.
type emptyBackups struct{}

func (emptyBackups) Backup(_ context.Context, open func(backupfile.Header) (*backupfile.Writer, error)) error {
	w, err := open(backupfile.Header{ID: "id", Cluster: "example", Started: noon()})
	if err != nil {
		return err
	}

	return w.Close()
}

func (emptyBackups) Restore(_ context.Context, _ *backupfile.Reader, _ admin.RestoreOptions, started func(uint64)) (admin.Restore, error) {
	started(0)

	return admin.Restore{}, nil
}

// oneEvent serves streams that end after an event.
type oneEvent struct{}

func (oneEvent) Follow(context.Context, *httpapi.FollowRequest) (iter.Seq2[[][]byte, error], error) {
	return func(yield func([][]byte, error) bool) { yield([][]byte{[]byte("id: 1-a\ndata: {}\n\n")}, nil) }, nil
}

// samples has those for operations that need more than an empty request, by operation ID.
func samples() map[string]sample {
	phase := func(p admin.Phase) func(*apitest.Cluster) {
		return func(c *apitest.Cluster) { c.Rollouts[0].Phase = p }
	}

	var backup bytes.Buffer

	emptyBackups{}.Backup(context.Background(), func(h backupfile.Header) (*backupfile.Writer, error) { return backupfile.NewWriter(&backup, h) })

	return map[string]sample{
		"restore":            {query: "dry_run=true", body: backup.String()},
		"listOwners":         {query: "shard=1&shard=2&state=owned&release=1.0.0&node="},
		"listEvents":         {query: "since=1&type=shard&follow=false"},
		"listProcesses":      {query: "kind=campaign&prefix="},
		"followStream":       {query: "stream=gifts"},
		"planRollout":        {body: `{"to": "1.0.1", "stages": [50, 100]}`},
		"rehearse":           {body: `{"to": "1.0.1"}`},
		"allowRelease":       {body: `{"release": "1.0.1"}`},
		"skipBackup":         {},
		"revokeRelease":      {body: `{"release": "1.0.1"}`},
		"startRollout":       {body: `{"to": "1.0.1"}`, prepare: func(c *apitest.Cluster) { c.Rollouts = nil }},
		"undoRollout":        {prepare: phase(admin.Completed)},
		"resumeRollout":      {prepare: phase(admin.Paused)},
		"finalizeRollout":    {prepare: phase(admin.Baking)},
		"retryProcess":       {body: `{"process": "campaign/misfit"}`},
		"resetProcess":       {body: `{"process": "campaign/misfit"}`},
		"putProcess":         {body: `{"process": "campaign/misfit", "state": {"raised": 6}}`},
		"patchProcess":       {body: `{"process": "campaign/misfit", "patch": {"raised": 6}}`},
		"callProcess":        {body: `{"process": "campaign/misfit", "message": "get"}`},
		"deleteProcesses":    {body: `{"process": "campaign/misfit"}`},
		"retryDeadLetters":   {body: `{"process": "campaign/misfit", "all": true}`},
		"discardDeadLetters": {body: `{"process": "campaign/misfit", "all": true}`},
		"acceptLosses":       {body: `{"all": true, "seen": 1000000}`},
		"fetchCopy":          {body: `{"id": "memory-7"}`},
		"discardCopy":        {body: `{"id": "memory-7"}`},
		"removeVoter":        {prepare: func(c *apitest.Cluster) { c.Members[2].Status = admin.StatusFenced }},

		"retryDeadLettersInBulk":   {body: `{"all": true}`},
		"discardDeadLettersInBulk": {body: `{"kind": "campaign"}`},
	}
}

// Every operation is called. Its response must match the description exactly, and its handler must
// know every field and parameter that the description offers.
func TestAdminMatchesItsDescription(t *testing.T) {
	t.Parallel()

	doc := load(t, request(httpapi.Admin(example(), httpapi.Options{}), http.MethodGet, "/v1/openapi.json", "").Body.Bytes())

	for path, item := range doc.Paths.Map() {
		for method, op := range item.Operations() {
			t.Run(op.OperationID, func(t *testing.T) {
				t.Parallel()

				s, backend := samples()[op.OperationID], example()
				if s.prepare != nil {
					backend.Edit(s.prepare)
				}

				h := httpapi.Admin(backend, httpapi.Options{Backups: emptyBackups{}, Streams: oneEvent{}, Copies: apitest.OneCopy{}, Archive: apitest.OneBackup{}})
				target := strings.NewReplacer("{node}", apitest.Name(2), "{revision}", "current", "{kind}", "campaign", "{key}", "misfit").Replace(path)

				w := request(h, method, strings.TrimSuffix(target+"?"+s.query, "?"), s.body)
				if op.Responses.Value(strconv.Itoa(w.Code)) == nil {
					t.Fatalf("%s %s = %d %s; fix the route's status or add a sample", method, target, w.Code, w.Body)
				}

				checkResponse(t, op, w.Code, w.Header(), w.Body.Bytes())

				w = request(h, method, target+"?undescribed=1", "")
				if w.Code != http.StatusBadRequest {
					t.Errorf("an undescribed parameter gives %d, want 400", w.Code)
				}

				checkResponse(t, op, w.Code, w.Header(), w.Body.Bytes())

				for _, p := range op.Parameters {
					if p.Value.In == "query" && strings.Contains(request(h, method, target+"?"+p.Value.Name+"=0", "").Body.String(), "unknown query") {
						t.Errorf("the handler does not know the parameter %s", p.Value.Name)
					}
				}

				if op.RequestBody == nil || op.RequestBody.Value.Content[backupfile.MediaType] != nil {
					return
				}

				schema := op.RequestBody.Value.Content["application/json"].Schema.Value
				body := exampleOf(schema).(map[string]any)

				var given map[string]any

				json.NewDecoder(bytes.NewReader([]byte(s.body))).Decode(&given)
				maps.Copy(body, given)

				if err := schema.VisitJSON(body); err != nil {
					t.Errorf("the sample does not match the description: %v", err)
				}

				all, _ := json.Marshal(body)
				if got := request(h, method, target, string(all)).Body.String(); strings.Contains(got, "invalid body") {
					t.Errorf("the handler cannot decode the described body %s: %s", all, got)
				}
			})
		}
	}
}
