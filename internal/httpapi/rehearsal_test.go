package httpapi_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

func TestPlan(t *testing.T) {
	t.Parallel()

	b := example()
	h := httpapi.Admin(b, httpapi.Options{})

	w := request(h, http.MethodPost, "/v1/plan", `{"to":"2.0.0","stages":[5,100]}`)
	if w.Code != http.StatusOK {
		t.Fatalf("POST /v1/plan: %d %s", w.Code, w.Body)
	}

	golden(t, "plan.json", indent(t, w.Body.Bytes()))

	w = request(h, http.MethodPost, "/v1/rehearsals", `{"to":"2.0.0"}`)
	for i, line := range bytes.Split(bytes.TrimSpace(w.Body.Bytes()), []byte("\n")) {
		golden(t, fmt.Sprintf("rehearsal%d.json", i+1), indent(t, line))
	}

	for path, body := range map[string]string{
		"/v1/plan": `{"to":"2.0.0","stages":[50,5]}`, "/v1/rehearsals": `{"to":""}`, "/v1/rehearsals?to=2.0.0": "",
	} {
		if p := problemOf(t, request(h, http.MethodPost, path, body).Result()); p.Code != segue.ErrBadRequest.Code() {
			t.Errorf("POST %s %s: %+v, want %s", path, body, p, segue.ErrBadRequest.Code())
		}
	}

	if diff := cmp.Diff([]string{"plan 2.0.0 [5 100]", "rehearse 2.0.0"}, b.Calls()); diff != "" {
		t.Errorf("calls (-want +got):\n%s", diff)
	}
}

func TestClientRehearses(t *testing.T) {
	t.Parallel()

	b := example()
	c := client(t, httpapi.Admin(b, httpapi.Options{}), "")
	want := apitest.Example(noon())

	p, err := c.Plan(t.Context(), admin.PlanRequest{To: "2.0.0"})
	if err != nil || p.To != "2.0.0" || !p.Ready || len(p.Kinds) != len(want.Plan.Kinds) {
		t.Errorf("Plan() = %+v, %v", p, err)
	}

	var results []admin.RehearsalResult

	re, err := c.Rehearse(t.Context(), admin.RehearsalRequest{To: "2.0.0"}, func(re admin.Rehearsal) { results = append(results, re.Result) })
	if err != nil || re.Rehearsed != want.Rehearsal[1].Rehearsed || len(re.Failures) != 2 {
		t.Errorf("Rehearse() = %+v, %v", re, err)
	}

	if diff := cmp.Diff([]admin.RehearsalResult{admin.RehearsalRuns, admin.RehearsalFailed}, results); diff != "" {
		t.Errorf("progress (-want +got):\n%s", diff)
	}

	if re, err := c.Rehearse(t.Context(), admin.RehearsalRequest{To: "2.0.0"}, nil); err != nil || re.Result != admin.RehearsalFailed {
		t.Errorf("Rehearse() without a callback = %+v, %v", re, err)
	}

	b.Fail(segue.ErrRefused)

	if _, err := c.Rehearse(t.Context(), admin.RehearsalRequest{To: "2.0.0"}, nil); !errors.Is(err, segue.ErrRefused) {
		t.Errorf("Rehearse() = %v, want %v", err, segue.ErrRefused)
	}
}

// endless is a backend whose rehearsals end with their context only.
type endless struct {
	*apitest.Backend

	ended chan error
}

func (e endless) Rehearse(
	ctx context.Context, r admin.RehearsalRequest, progress func(admin.Rehearsal),
) (admin.Rehearsal, error) {
	for ctx.Err() == nil {
		progress(admin.Rehearsal{To: r.To, Result: admin.RehearsalRuns})

		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
		}
	}

	e.ended <- ctx.Err()

	return admin.Rehearsal{Result: admin.RehearsalIncomplete}, nil
}

// A rehearsal stops when its client disconnects.
func TestRehearsalEndsWithItsClient(t *testing.T) {
	t.Parallel()

	e := endless{Backend: example(), ended: make(chan error, 1)}
	c := client(t, httpapi.Admin(e, httpapi.Options{}), "")
	ctx, cancel := context.WithCancel(t.Context())

	_, err := c.Rehearse(ctx, admin.RehearsalRequest{To: "2.0.0"}, func(admin.Rehearsal) { cancel() })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("Rehearse() = %v, want %v", err, context.Canceled)
	}

	select {
	case err := <-e.ended:
		if !errors.Is(err, context.Canceled) {
			t.Errorf("the rehearsal ended with %v, want %v", err, context.Canceled)
		}
	case <-time.After(soon):
		t.Errorf("the rehearsal goes on %v after its client hung up", soon)
	}
}
