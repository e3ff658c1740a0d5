package httpapi

import (
	"bytes"
	"encoding/json"
	"iter"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// keysAtOnce is how many bytes of a list of processes are sent together.
const keysAtOnce = 32 << 10

// processLine is a line of a list of processes.
type processLine struct {
	Process string         `json:"process,omitempty"` // address
	Problem *admin.Problem `json:"problem,omitempty"` // in the last line: the list is not complete
}

// keys lists all processes of a kind, a line of JSON each.
func (a *adminHandler) keys(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	for name, values := range query {
		if (name != "kind" && name != "prefix") || len(values) > 1 {
			a.fail(w, r, badRequest("unknown query parameter %q (known: kind, prefix, each once)", name))

			return
		}
	}

	kind := query.Get("kind")
	if err := segue.ValidateKind(kind); err != nil {
		a.fail(w, r, badRequest(`"kind": %v`, err))

		return
	}

	a.sendProcesses(w, r, func(yield func(string, error) bool) {
		for key, err := range a.b.Keys(r.Context(), kind, query.Get("prefix")) {
			if !yield(segue.Address{Kind: kind, Key: key}.String(), err) {
				return
			}
		}
	})
}

// sendProcesses answers with a line of JSON for each address.
func (a *adminHandler) sendProcesses(w http.ResponseWriter, r *http.Request, addresses iter.Seq2[string, error]) {
	var (
		s     sender
		lines bytes.Buffer
	)

	say := json.NewEncoder(&lines)
	flush := func() {
		if s.w == nil {
			a.position(w)

			s = newSender(w, apiwire.TypeJSONL)
		}

		s.send(lines.Bytes())
		lines.Reset()
	}

	for process, err := range addresses {
		line := processLine{Process: process}

		if err != nil && s.w == nil && lines.Len() == 0 {
			a.fail(w, r, err)

			return
		} else if err != nil {
			a.note(r, err)

			p := ProblemOf(err)
			line = processLine{Problem: &p}
		}

		_ = say.Encode(&line) // cannot fail: strings and numbers, written to memory

		if lines.Len() >= keysAtOnce {
			flush()
		}

		if s.err != nil {
			return // the client is gone
		}
	}

	flush()
	s.done()
}
