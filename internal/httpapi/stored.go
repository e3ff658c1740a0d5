package httpapi

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// A Rewriter counts and rewrites the processes that are stored in old schema versions.
type Rewriter interface {
	// StoredVersions returns within a few seconds, with incomplete counts if necessary.
	StoredVersions(ctx context.Context) (admin.StoredVersions, error)

	// Rewrite calls progress on the calling goroutine while shards remain. The context has no deadline.
	Rewrite(ctx context.Context, r admin.RewriteRequest, progress func(admin.Rewrite)) (admin.Rewrite, error)
}

func (a *adminHandler) storedVersions(r *http.Request) (admin.StoredVersions, error) {
	if err := noQuery(r); err != nil {
		return admin.StoredVersions{}, err
	}

	s, err := a.b.StoredVersions(r.Context())
	s.Kinds, s.Problems = list(s.Kinds), list(s.Problems)

	return s, err
}

func (a *adminHandler) rewrite(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()

	var (
		s      sender
		result admin.Rewrite
	)

	say := func(line admin.Rewrite) {
		if s.w == nil {
			s = newSender(w, apiwire.TypeJSONL)
		}

		b, _ := json.Marshal(&line) // cannot fail: only strings and numbers
		s.send(append(b, '\n'))

		if s.err != nil {
			cancel()
		}
	}

	a.position(w)

	req, err := decodeRewrite(w, r)
	if err == nil {
		result, err = a.b.Rewrite(ctx, req, say)
	}

	if err != nil && s.w == nil {
		a.fail(w, r, err)

		return
	}

	if err != nil {
		a.note(r, err)
		result.Problem = new(ProblemOf(err))
	}

	say(result)
	s.done()
}

func decodeRewrite(w http.ResponseWriter, r *http.Request) (req admin.RewriteRequest, _ error) {
	if err := noQuery(r); err != nil {
		return req, err
	}

	if err := decode(w, r, &req); err != nil {
		return req, err
	}

	if err := segue.ValidateKind(req.Kind); err != nil && req.Kind != "" {
		return req, badRequest(`"kind": %v`, err)
	}

	if req.Rate < 0 {
		return req, badRequest(`"rate" is %d; give a positive number of processes per second`, req.Rate)
	}

	return req, nil
}
