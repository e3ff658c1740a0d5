package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

const (
	// A request waits up to announceTimeout for each of its audit events to be committed.
	announceTimeout = 3 * time.Second
	// A request that repeats one without an outcome within repeatsWithin is not announced again.
	repeatsWithin = 10 * time.Minute
)

// outcomeOK is the outcome of a request that succeeded.
const outcomeOK = segue.Code("ok")

// An auditRecord follows one request until its outcome is known.
type auditRecord struct {
	handler *adminHandler
	route   route
	body    []byte // the JSON that the handler has read
	noted   bool
	intent  string // identifies the request once it has passed [announceIntent], unless it makes no event
}

type auditKey struct{}

// audited denies an operation to the read-only token, and records every request to it. A handler reports a failure through
// [adminHandler.fail] or [adminHandler.note]; if it calls neither, it has succeeded.
func (a *adminHandler) audited(op route) http.HandlerFunc {
	next := a.fullTokenOnly(func(w http.ResponseWriter, r *http.Request) {
		if op.request == reflect.TypeFor[none]() || op.request == reflect.TypeFor[backupBody]() { // others follow their JSON
			announceIntent(r)
		}

		op.handler(w, r)
	})

	return func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(context.WithValue(r.Context(), auditKey{}, &auditRecord{handler: a, route: op}))

		next(w, r)
		a.note(r, nil)
	}
}

// describe returns the actor and the parameters of a request.
func (record *auditRecord) describe(r *http.Request) (actor string, params auditParameters) {
	params = parametersOf(r, record.route, record.body)

	return cmp.Or(actorOf(r), params.actor(), defaultActor), params
}

// announceIntent records an audited request as a cluster event before it is carried out, so that no crash hides a change.
func announceIntent(r *http.Request) {
	record, ok := r.Context().Value(auditKey{}).(*auditRecord)
	if !ok || record.intent != "" || record.handler.o.Announce == nil || record.route.method == http.MethodGet {
		return
	}

	a, operation := record.handler, snakeCase(record.route.id)

	actor, params := record.describe(r)
	if params.dryRun() {
		return
	}

	record.intent = fmt.Sprintf("%s %q %s", operation, actor, params)

	if a.retried.take(record.intent) {
		return
	}

	if !a.announce(r, "requested", "operation=%s actor=%q addr=%s %s", operation, actor, r.RemoteAddr, params) {
		record.intent = "unannounced" // so that a retry announces it
	}
}

// note records the outcome of an audited request, once: in the log and, unless the client is to repeat the request, as a cluster event.
// The error's text is left out because it may quote state.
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

	actor, params := record.describe(r)

	a.o.Logger.InfoContext(r.Context(), "operator request",
		"path", r.URL.Path, "actor", actor, "addr", r.RemoteAddr, "outcome", outcome, "parameters", params.String())

	switch {
	case record.intent == "":
	case outcome == segue.ErrRetry.Code(), outcome == segue.ErrNoLeader.Code(): // the retries would crowd out other events
		a.retried.add(record.intent)
	default:
		a.announce(r, snakeCase(record.route.id), "actor=%q addr=%s outcome=%s %s", actor, r.RemoteAddr, outcome, params)
	}
}

// announce reports whether it has committed an audit event. A request goes on without one, because some restore the quorum.
func (a *adminHandler) announce(r *http.Request, event, format string, args ...any) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), announceTimeout)
	defer cancel()

	err := a.o.Announce(ctx, event, strings.TrimSpace(fmt.Sprintf(format, args...)))
	if err != nil {
		a.o.Logger.WarnContext(ctx, "failed to record an operator request as an event", "path", r.URL.Path, "err", err)
	}

	return err == nil
}

// retriedRequests holds the announced requests that their clients are to repeat.
type retriedRequests struct {
	mu sync.Mutex // guards at
	at map[string]time.Time
}

func (q *retriedRequests) add(intent string) {
	q.mu.Lock()
	defer q.mu.Unlock()

	maps.DeleteFunc(q.at, func(_ string, at time.Time) bool { return time.Since(at) > repeatsWithin })
	q.at[intent] = time.Now()
}

// take removes a request, and reports whether it was held.
func (q *retriedRequests) take(intent string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	defer delete(q.at, intent)

	return time.Since(q.at[intent]) <= repeatsWithin
}

// noteBody gives the JSON of a request to its audit record.
func noteBody(r *http.Request, body []byte) {
	if record, ok := r.Context().Value(auditKey{}).(*auditRecord); ok {
		record.body = body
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
