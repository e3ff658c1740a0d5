package httpapi_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

func TestARefusalQuotesLittleOfItsInput(t *testing.T) {
	t.Parallel()

	input := strings.Repeat("é", 400_000)
	gateway := func(err error) http.Handler { return httpapi.Gateway(&echo{err: err}, httpapi.Options{}) }

	for _, tt := range []struct {
		h                   http.Handler
		target, body, start string
		end                 string
	}{
		{httpapi.Admin(example(), httpapi.Options{}), "/v1/rollouts", `{"` + input[:60_000] + `":1}`, "invalid body", ""},
		{gateway(fmt.Errorf("field %q: %w", input, segue.ErrBadRequest)), "/v1/call/a/b/c", "", `field "é`, `é": bad request`},
		{gateway(nil), "/" + input, "", "unknown path", "{message}"},
	} {
		p := problemOf(t, request(tt.h, http.MethodPost, tt.target, tt.body).Result())
		if len(p.Detail) > 9000 || !strings.HasPrefix(p.Detail, tt.start) || !strings.HasSuffix(p.Detail, tt.end) {
			t.Errorf("%.20s: a detail of %d bytes: %.100s", tt.target, len(p.Detail), p.Detail)
		}
	}

	if p := httpapi.ProblemOf(segue.FromCode(segue.ErrHandler.Code(), input)); p.Detail != input {
		t.Errorf("a handler's error was cut to %d bytes", len(p.Detail))
	}
}

func TestAKindTokenGetsNoTextThatMayQuoteState(t *testing.T) {
	t.Parallel()

	wrap := func(err error) error { return fmt.Errorf("secret: %w", err) }

	for _, tt := range []struct {
		err  error
		want string
	}{
		{&segue.ApplicationError{Code: "late", Status: 410, Message: "secret: too late", Text: "too late"}, "too late"},
		{wrap(segue.ErrHandler), segue.ErrHandler.Error()},
		{wrap(segue.ErrPoisoned), segue.ErrPoisoned.Error()},
		{wrap(segue.ErrStartFailed), segue.ErrStartFailed.Error()},
		{wrap(segue.ErrStorage), segue.ErrStorage.Error()},
		{wrap(errors.Join(segue.ErrBadRequest, segue.ErrApplied)), segue.ErrBadRequest.Error()},
		{wrap(segue.ErrBadRequest), "secret: bad request"}, // it describes the client's own message
	} {
		o := httpapi.Options{Token: "full", Limited: []httpapi.LimitedToken{{Token: "rooms", Kinds: []string{"room"}}}}

		for token, want := range map[string]string{"rooms": tt.want, "full": tt.err.Error()} {
			w := request(httpapi.Gateway(&echo{err: tt.err}, o), http.MethodPost, "/v1/call/room/a/get", "", "Authorization", "Bearer "+token)
			if p := problemOf(t, w.Result()); p.Detail != want {
				t.Errorf("token %s: detail %q, want %q", token, p.Detail, want)
			}

			w = request(httpapi.Gateway(&echo{late: tt.err}, o), http.MethodGet, "/v1/call/room/a/get", "",
				"Authorization", "Bearer "+token, "Accept", "text/event-stream")
			if !strings.Contains(w.Body.String(), fmt.Sprintf(`"detail":%q`, want)) {
				t.Errorf("token %s: watch %s, want the detail %q", token, w.Body, want)
			}
		}
	}
}

func TestTheReadOnlyTokenGetsNoErrorOfTheService(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		method, target, body string
		plant                func(*apitest.Cluster)
	}{
		"dead letter": {http.MethodGet, "/v1/dead-letters", "", func(c *apitest.Cluster) { c.DeadLetters = []admin.DeadLetter{{Reason: "secret"}} }},
		"waiting":     {http.MethodGet, "/v1/dead-letters", "", func(c *apitest.Cluster) { c.Waiting = []admin.WaitingMessages{{Reason: "secret"}} }},
		"search": {
			http.MethodGet, "/v1/dead-letters?error=s", "", func(c *apitest.Cluster) { c.DeadLetters = []admin.DeadLetter{{To: "secret"}} },
		},
		"gate": {http.MethodGet, "/v1/rollouts", "", func(c *apitest.Cluster) { c.Rollouts[0].Message = `against 0% on the old: "secret"` }},
		"conversion": {
			http.MethodGet, "/v1/rollouts", "", func(c *apitest.Cluster) { c.Rollouts[0].Message = "cart/a schema 1 -> 2: transform: secret" },
		},
		"plan": {http.MethodPost, "/v1/plan", `{"to":"1.0.1"}`, func(c *apitest.Cluster) {
			c.Plan.Sample = &admin.Rehearsal{Failures: []admin.RehearsalFailure{{Reason: "secret"}}}
		}},
	} {
		for _, token := range []string{"full", "read"} {
			c := apitest.Example(noon())
			tt.plant(&c)

			h := httpapi.Admin(apitest.New(c), httpapi.Options{Token: "full", Limited: []httpapi.LimitedToken{{Token: "read"}}})
			if w := request(h, tt.method, tt.target, tt.body, "Authorization", "Bearer "+token); strings.Contains(w.Body.String(), "secret") != (token == "full") {
				t.Errorf("%s, token %s: %d %s", name, token, w.Code, w.Body)
			}
		}
	}
}
