package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// announceTimeout is how long a response waits for its audit event to be committed.
const announceTimeout = 3 * time.Second

// outcomeOK is the outcome of a request that succeeded.
const outcomeOK = segue.Code("ok")

// An auditRecord follows one request until its outcome is known.
type auditRecord struct {
	route route
	body  []byte // the JSON that the handler has read
	noted bool
	begun bool // the request may have had an effect, whatever its outcome
}

type auditKey struct{}

// audited records every request to an operation. A handler reports a failure through
// [adminHandler.fail] or [adminHandler.note]; if it calls neither, it has succeeded.
func (a *adminHandler) audited(op route, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		record := &auditRecord{route: op}
		r = r.WithContext(context.WithValue(r.Context(), auditKey{}, record))

		next(w, r)
		a.note(r, nil)
	}
}

// note records the outcome of an audited request, once: in the log and, if the request may have
// had an effect, as a cluster event. The error's text is left out because it may quote state.
func (a *adminHandler) note(r *http.Request, err error) {
	record, ok := r.Context().Value(auditKey{}).(*auditRecord)
	if !ok || record.noted {
		return
	}

	record.noted = true

	outcome := outcomeOK
	if err != nil {
		outcome = ProblemOf(err).Code
	}

	params := parametersOf(r, record.route, record.body)
	actor := cmp.Or(actorOf(r), params.actor(), defaultActor)

	a.o.Logger.InfoContext(r.Context(), "operator request",
		"path", r.URL.Path, "actor", actor, "addr", r.RemoteAddr, "outcome", outcome, "parameters", params.String())

	if a.o.Announce == nil || record.route.method == http.MethodGet || params.dryRun() || (withoutEffect(outcome) && !record.begun) {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), announceTimeout)
	defer cancel()

	text := strings.TrimSpace(fmt.Sprintf("actor=%q addr=%s outcome=%s %s", actor, r.RemoteAddr, outcome, params))
	if err := a.o.Announce(ctx, snakeCase(record.route.id), text); err != nil {
		a.o.Logger.WarnContext(ctx, "failed to record an operator request as an event", "path", r.URL.Path, "err", err)
	}
}

// noteBody gives the JSON of a request to its audit record.
func noteBody(r *http.Request, body []byte) {
	if record, ok := r.Context().Value(auditKey{}).(*auditRecord); ok {
		record.body = body
	}
}

// noteBegun marks an audited request that works in steps, and so can fail after some have taken effect.
func noteBegun(r *http.Request) {
	if record, ok := r.Context().Value(auditKey{}).(*auditRecord); ok {
		record.begun = true
	}
}

// withoutEffect reports whether an outcome means that the request was not carried out. Such requests yield no
// cluster event, because clients retry some of them, and the retries would crowd out other events.
func withoutEffect(outcome segue.Code) bool {
	switch outcome {
	case apiwire.CodeForbidden, segue.ErrBadRequest.Code(), segue.ErrNotFound.Code(), segue.ErrRetry.Code(), segue.ErrNoLeader.Code():
		return true
	default:
		return false
	}
}

// actorOf returns the caller's name from the header, "" if it is missing or invalid.
func actorOf(r *http.Request) string {
	actor, err := url.PathUnescape(r.Header.Get(apiwire.HeaderActor))
	if err != nil || len(actor) > admin.MaxText {
		return ""
	}

	return actor
}

var upperCase = regexp.MustCompile(`[A-Z]`)

func snakeCase(id string) string { return strings.ToLower(upperCase.ReplaceAllString(id, "_$0")) }
