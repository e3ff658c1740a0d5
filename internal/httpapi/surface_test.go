package httpapi_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/httpapi"
)

func TestFit(t *testing.T) {
	t.Parallel()

	var (
		empty  httpapi.Versions
		first  = httpapi.Versions{Oldest: 1, Newest: 1}
		second = httpapi.Versions{Oldest: 1, Newest: 2}
		only2  = httpapi.Versions{Oldest: 2, Newest: 2}
		hidden = httpapi.Versions{Oldest: 1, Newest: 1, Hidden: true}
	)

	of := func(message, reply httpapi.Versions) httpapi.Surface {
		return httpapi.Surface{httpapi.AspectMessage.Key("k", "h"): message, httpapi.AspectReply.Key("k", "h"): reply}
	}

	for name, tt := range map[string]struct {
		own, other httpapi.Surface
		form       httpapi.Form
		want       httpapi.Fit
	}{
		"unchanged":           {of(first, first), of(first, first), httpapi.Form{}, httpapi.FitsHere},
		"only here":           {of(first, first), nil, httpapi.Form{}, httpapi.FitsHere},
		"only there":          {nil, of(empty, empty), httpapi.Form{}, httpapi.FitsThere},
		"reply differs":       {of(first, first), of(first, second), httpapi.Form{Message: 1}, httpapi.FitsClient},
		"message differs":     {of(empty, first), of(first, first), httpapi.Form{}, httpapi.FitsIfDecoded},
		"both have the named": {of(first, first), of(second, second), httpapi.Form{Message: 1, Reply: 1}, httpapi.FitsHere},
		"named is newer":      {of(first, empty), of(second, empty), httpapi.Form{Message: 2, Reply: 1}, httpapi.FitsThere},
		"named is dropped":    {of(only2, first), of(first, first), httpapi.Form{Message: 1}, httpapi.FitsThere},
		"named is nowhere":    {of(first, first), of(second, second), httpapi.Form{Message: 3}, httpapi.FitsHere},
		"internal here":       {of(hidden, hidden), of(second, first), httpapi.Form{Message: 2}, httpapi.FitsClient},
		"internal there":      {nil, of(hidden, hidden), httpapi.Form{}, httpapi.FitsHere},
	} {
		need := httpapi.Need{Kind: "k", Handler: "h", Form: tt.form}
		if got := need.Fit(tt.own, tt.other); got != tt.want {
			t.Errorf("%s: Fit() = %d, want %d", name, got, tt.want)
		}
	}
}
