package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/admin"
)

func (a *adminHandler) forecast(r *http.Request) (admin.LossForecast, error) {
	if err := noQuery(r); err != nil {
		return admin.LossForecast{}, err
	}

	f := a.b.Forecast(r.Context())
	f.Predictions, f.Errors = list(f.Predictions), list(f.Errors)

	return f, nil
}

func (a *adminHandler) trouble(r *http.Request) (admin.Trouble, error) {
	if err := noQuery(r); err != nil {
		return admin.Trouble{}, err
	}

	t := VisibleTrouble(r.Context(), a.b.Trouble(r.Context()))
	t.Faults, t.Errors = list(t.Faults), list(t.Errors)

	return t, nil
}

// VisibleTrouble returns t without the texts of panics if the request of ctx bears the read-only token. Those
// texts may quote process state, which that token must not see.
func VisibleTrouble(ctx context.Context, t admin.Trouble) admin.Trouble {
	t.Faults = slices.Clone(t.Faults)

	for i := range t.Faults {
		if f := &t.Faults[i]; f.Type == admin.FaultPoisoned && ReadOnly(ctx) {
			f.Detail = "a handler panicked; the text of the panic requires the admin token"
		}
	}

	return t
}

func (a *adminHandler) top(r *http.Request) (admin.Top, error) {
	params := map[string]*struct{ value, most int64 }{
		"window_ms": {admin.DefaultTopWindow.Milliseconds(), admin.MaxTopWindow.Milliseconds()},
		"limit":     {admin.DefaultTopLimit, admin.MaxTopLimit},
	}

	for name, values := range r.URL.Query() {
		p := params[name]
		if p == nil || len(values) > 1 {
			return admin.Top{}, badRequest("unknown query parameter %q (known: window_ms and limit, each once)", name)
		}

		n, err := strconv.ParseInt(values[0], 10, 64)
		if err != nil || n < 1 || n > p.most {
			return admin.Top{}, badRequest("%q is %q, want a number from 1 to %d", name, values[0], p.most)
		}

		p.value = n
	}

	t := a.b.Top(r.Context(), time.Duration(params["window_ms"].value)*time.Millisecond, int(params["limit"].value))
	t.Busiest = list(t.Busiest)
	t.Slowest = list(t.Slowest)
	t.Largest = list(t.Largest)
	t.Errors = list(t.Errors)

	return t, nil
}
