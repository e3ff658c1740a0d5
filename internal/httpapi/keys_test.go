package httpapi_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

func TestKeys(t *testing.T) {
	t.Parallel()

	var want []string
	for i := range 5000 { // more than is sent at once
		want = append(want, fmt.Sprintf("campaign/a %d/<b>", i))
	}

	b := apitest.New(apitest.Cluster{Processes: append([]string{"sponsor/a"}, want...)})
	h := httpapi.Admin(b, httpapi.Options{})
	c := client(t, h, "")

	list := func(kind, prefix string) (got []string, err error) {
		for process, failed := range c.Keys(t.Context(), kind, prefix) {
			err = failed
			if err == nil {
				got = append(got, process)
			}
		}

		return got, err
	}

	if got, err := list("campaign", ""); err != nil || !slices.Equal(got, want) {
		t.Errorf("Keys(campaign) = %d processes, %v, want %d", len(got), err, len(want))
	}

	if got, err := list("campaign", "a 17/"); err != nil || len(got) != 1 {
		t.Errorf("Keys(campaign, a 17/) = %q, %v, want one", got, err)
	}

	if got, err := list("none", ""); err != nil || len(got) != 0 {
		t.Errorf("Keys(none) = %q, %v, want none", got, err)
	}

	for _, path := range []string{"/v1/processes", "/v1/processes?kind=A", "/v1/processes?kind=a&kind=b", "/v1/processes?kind=a&key=b"} {
		if p := problemOf(t, request(h, http.MethodGet, path, "").Result()); p.Code != segue.ErrBadRequest.Code() {
			t.Errorf("GET %s: %+v, want %s", path, p, segue.ErrBadRequest.Code())
		}
	}

	// A list that is not complete says so, whether or not it has begun.
	b.Edit(func(c *apitest.Cluster) { c.Silent = fmt.Errorf("3 shards do not answer: %w", segue.ErrDeadline) })

	for kind, n := range map[string]int{"campaign": len(want), "none": 0} {
		if got, err := list(kind, ""); len(got) != n || err == nil || !strings.Contains(err.Error(), "3 shards do not answer") {
			t.Errorf("Keys(%s) of which some are silent = %d processes, %v, want %d and why", kind, len(got), err, n)
		}
	}
}
