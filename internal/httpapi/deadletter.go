package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/internal/text/scrub"
)

func (a *adminHandler) deadLetters(r *http.Request) (admin.DeadLetters, error) {
	var (
		f      admin.DeadLetterFilter
		cursor string
	)

	fields := map[string]*string{
		"process": &f.Process,
		"kind":    &f.Kind,
		"prefix":  &f.Prefix,
		"handler": &f.Handler,
		"error":   &f.Error,
		"cursor":  &cursor,
	}

	for name, values := range r.URL.Query() {
		if fields[name] == nil || len(values) > 1 {
			return admin.DeadLetters{}, badRequest(
				"unknown query parameter %q (known: process, kind, prefix, handler, error, cursor, each once)", name)
		}

		*fields[name] = values[0]
	}

	if err := checkDeadLetterFilter(f); err != nil {
		return admin.DeadLetters{}, err
	}

	// A reason may quote state, which repeated searches would reveal too.
	readOnly := ReadOnly(r.Context())
	if readOnly && f.Error != "" {
		return admin.DeadLetters{}, problem(apiwire.CodeForbidden, "a search by error requires the admin token")
	}

	ctx, cancel := context.WithTimeout(r.Context(), a.o.Timeout)
	defer cancel()

	d, err := a.b.DeadLetters(ctx, f, cursor)
	d.Letters, d.Errors = list(d.Letters), list(d.Errors)

	for i := 0; readOnly && i < len(d.Letters); i++ {
		d.Letters[i].Reason = scrub.Withheld
	}

	for i := 0; readOnly && i < len(d.Waiting); i++ {
		d.Waiting[i].Reason = scrub.Withheld
	}

	return d, err
}

func (a *adminHandler) resolveDeadLetters(action admin.DeadLetterAction) changeFunc[admin.DeadLetterRequest, admin.DeadLetterResult] {
	return func(ctx context.Context, in *inbox[admin.DeadLetterRequest]) (admin.DeadLetterResult, error) {
		var req admin.DeadLetterRequest
		if err := in.decode(&req); err != nil {
			return admin.DeadLetterResult{}, err
		}

		if _, err := segue.ParseAddress(req.Process); err != nil {
			return admin.DeadLetterResult{}, badRequest(`"process": %v`, err)
		}

		if req.All == (len(req.IDs) > 0) {
			return admin.DeadLetterResult{}, badRequest(`give either "ids" or "all"`)
		}

		return a.b.ResolveDeadLetters(ctx, action, req)
	}
}

func checkDeadLetterFilter(f admin.DeadLetterFilter) error {
	switch {
	case !utf8.ValidString(f.Prefix + f.Handler + f.Error):
		return badRequest(`"prefix", "handler" and "error" must be UTF-8`)
	case f.Process != "" && f.Kind+f.Prefix != "":
		return badRequest(`give either "process", or "kind" with an optional "prefix"`)
	case f.Process != "":
		_, err := parseProcess(f.Process)

		return err
	case f.Kind+f.Prefix != "":
		if err := segue.ValidateKind(f.Kind); err != nil {
			return badRequest(`"kind": %v`, err)
		}
	}

	return nil
}

func decodeBulkRequest(w http.ResponseWriter, r *http.Request) (req admin.BulkDeadLetterRequest, err error) {
	if err := noQuery(r); err != nil {
		return req, err
	}

	switch err := decode(w, r, &req); {
	case err != nil:
		return req, err
	case req.Rate < 0:
		return req, badRequest(`"rate" must be positive`)
	case !req.All && req.DeadLetterFilter == (admin.DeadLetterFilter{}):
		return req, badRequest(`give "all", or one of "process", "kind", "handler" and "error"`)
	}

	return req, checkDeadLetterFilter(req.DeadLetterFilter)
}

// progressEvery is the least time between two lines of progress.
const progressEvery = 2 * time.Second

type bulkDeadLetterLine struct {
	admin.BulkDeadLetterResult

	Done    bool           `json:"done"`
	Problem *admin.Problem `json:"problem,omitempty"`
}

func (a *adminHandler) bulkDeadLetterRoute(action admin.DeadLetterAction, verb string) route {
	serve := func(w http.ResponseWriter, r *http.Request) {
		a.position(w)

		req, err := decodeBulkRequest(w, r)
		if err != nil {
			a.fail(w, r, err)

			return
		}

		s, sent := newSender(w, apiwire.TypeJSONL), time.Now()
		defer s.done()

		result, err := a.b.ResolveDeadLettersInBulk(r.Context(), action, req, func(progress admin.BulkDeadLetterResult) {
			if time.Since(sent) >= progressEvery {
				sent = time.Now()
				// If the client is gone, the context ends.
				_ = json.NewEncoder(&s).Encode(bulkDeadLetterLine{BulkDeadLetterResult: progress})
				// Clear the write deadline, which could expire before the next line is due.
				s.done()
			}
		})
		a.note(r, err)

		last := bulkDeadLetterLine{BulkDeadLetterResult: result, Done: true}
		if err != nil {
			last.Problem = new(ProblemOf(err))
		}

		_ = json.NewEncoder(&s).Encode(last) // fails only if the client is gone
	}

	return streamRoute[admin.BulkDeadLetterRequest, bulkDeadLetterLine](http.MethodPost, "/v1/dead-letters/bulk-"+string(action),
		string(action)+"DeadLettersInBulk",
		verb+" selected dead letters at a limited rate; the last line is the result, and disconnecting cancels", serve)
}
