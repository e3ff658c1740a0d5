package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// rehearse sends a JSON line for each progress update, and the result last. It stops if the client disconnects.
func (a *adminHandler) rehearse(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), admin.MaxRehearsal)
	defer cancel()

	var req admin.RehearsalRequest

	out := http.NewResponseController(w)
	lines := json.NewEncoder(w)
	lines.SetEscapeHTML(false)

	say := func(re admin.Rehearsal) {
		a.position(w)
		w.Header().Set("Content-Type", apiwire.TypeJSONL)

		_ = out.SetWriteDeadline(time.Now().Add(bodyTimeout))

		if errors.Join(lines.Encode(normalizeRehearsal(re)), out.Flush()) != nil {
			cancel() // the client is gone
		}
	}

	err := noQuery(r)
	if err == nil {
		err = decode(w, r, &req)
	}

	if err == nil {
		err = cmp.Or(checkRelease(req.To, nil), checkMessages(req.Samples()))
	}

	var result admin.Rehearsal
	if err == nil {
		req.To = a.release(ctx, req.To)
		result, err = a.b.Rehearse(ctx, req, say)
	}

	if err != nil {
		a.position(w)
		a.fail(w, r, err)

		return
	}

	say(result)

	_ = out.SetWriteDeadline(time.Time{})
}

// normalizeRehearsal returns r without null lists.
func normalizeRehearsal(r admin.Rehearsal) admin.Rehearsal {
	r.Kinds = list(r.Kinds)
	r.Failures = list(r.Failures)
	r.Unfinished = list(r.Unfinished)

	return r
}

func checkMessages(list []admin.SampleMessage) error {
	const maxBytes = 16 << 10

	if len(list) > admin.MaxSampleMessages {
		return badRequest("%d messages, at most %d are allowed", len(list), admin.MaxSampleMessages)
	}

	for i, m := range list {
		switch {
		case m.Kind == "" || m.Handler == "":
			return badRequest(`message %d needs a "kind" and a "handler"`, i+1)
		case len(m.Message) > maxBytes:
			return badRequest("message %d has %d bytes, at most %d are allowed", i+1, len(m.Message), maxBytes)
		}
	}

	return nil
}

func (a *adminHandler) acceptAnswers(ctx context.Context, in *inbox[admin.AcceptAnswersRequest]) (admin.Rollout, error) {
	var req admin.AcceptAnswersRequest

	rev, err := named(a, in, &req)
	if err != nil {
		return admin.Rollout{}, err
	}

	ro, err := a.b.AcceptAnswers(ctx, rev, req)

	return normalizeRollout(ro), err
}
