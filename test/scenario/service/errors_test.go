//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

var errClosed = errors.New("closed")

type lowError struct {
	Min  int64
	Note string
}

func (*lowError) Error() string { return "too low" }

// laterLowError is lowError in a later release.
type laterLowError struct{ Min, Step int64 }

func (laterLowError) Error() string { return "too low" }

func TestDeclaredErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type bid struct{}

		handler := node.On("bid", func(t *node.Turn, s *counter, _ bid) (counter, error) {
			s.N++
			if t.Key() == "large" {
				return *s, &lowError{Note: strings.Repeat("x", 1<<20)}
			}

			return *s, fmt.Errorf("bid: %w, %w", &lowError{Min: s.N}, errClosed)
		})
		closed := segue.DeclareError("closed", http.StatusInternalServerError, errClosed)
		later := segue.ErrorDecls{segue.DeclareErrorType[laterLowError]("low", http.StatusConflict), closed}

		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(release("1.0.0", handler, node.Errors(segue.DeclareErrorType[*lowError]("low", http.StatusConflict), closed)))
		next := c.Start(release("1.1.0", handler, node.Errors(later...)))
		plain := c.Start(release("1.2.0", handler))

		p := problem(t, plain, http.MethodPost, "web/bid")
		if low, _ := errors.AsType[laterLowError](later.Resolve(&admin.ProblemError{Problem: p})); p.Status != 409 || p.Code != "low" || low.Min != 1 {
			t.Errorf("gateway without the declaration: %+v, value %+v", p, low)
		}

		if p := problem(t, next, http.MethodPost, "large/bid"); p.Code != "low" || p.Data != nil {
			t.Errorf("oversized value: %+v", p)
		}

		for _, to := range []string{"1.2.0", "1.1.0", ""} { // the cached reply moves with the process
			_, err := node.CallOnce[counter](t.Context(), old.Node, "id", "c/a", bid{})
			if low, ok := errors.AsType[*lowError](err); !ok || low.Min != 1 || !errors.Is(err, errClosed) || err.Error() != "bid: too low, closed" {
				t.Errorf("before rollout to %q: %#v", to, err)
			}

			_, err = node.CallOnce[counter](t.Context(), next.Node, "id", "c/a", bid{})
			if low, _ := errors.AsType[laterLowError](err); low.Min != 1 || segue.CodeOf(err) != segue.ErrHandler.Code() {
				t.Errorf("later release, before rollout to %q: %#v", to, err)
			}

			if to != "" {
				c.Rollout(to)
			}
		}

		if p := problem(t, old, http.MethodPost, "web/bid"); p.Status != 500 || p.Code != "closed" || p.Detail != "bid: too low, closed" {
			t.Errorf("declared server error: %+v", p)
		}
	})
}

func TestInvalidOptions(t *testing.T) {
	valid := segue.DeclareError("closed", 410, errClosed)

	for want, option := range map[string]node.KindOption{
		"declared twice":    node.Errors(valid, valid),
		"idle timeout":      node.ExpireIdle(0),
		"Loader takes *int": node.Loader[int](nil),
		"OnActivate is nil": node.OnActivate[counter](nil),
		"lowercase":         node.Errors(segue.DeclareError("Closed\n", 410, errClosed)),
		"Segue uses":        node.Errors(segue.DeclareError("retry", 410, errClosed)),
		"HTTP status 200":   node.Errors(segue.DeclareError("closed", 200, errClosed)),
		"sentinel is nil":   node.Errors(segue.DeclareError("closed", 410, nil)),
		"is an interface":   node.Errors(segue.DeclareErrorType[error]("closed", 410)),
	} {
		if _, err := node.New(release("1.0.0", option)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestPanickingQueryIsRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := testcluster.Volatile(seguetest.New(t)).Start(release("1.0.0",
			node.Query("peek", func(*node.Turn, *counter, none) (counter, error) { panic(strings.Repeat("long", 600)) })))
		expect(t, n, "a", "add", 1)

		for i, message := range []string{"peek", "panic", "peek"} {
			recovered := i < 2
			if !recovered {
				must(t, testcluster.Poison(t.Context(), n.Admin(), "c/a", "a bug"))
			}

			if err := ask(t, n, "a", message); !errors.Is(err, segue.ErrPoisoned) || errors.Is(err, segue.ErrPanicRecovered) != recovered {
				t.Errorf("call %d: %v", i, err)
			}

			p := problem(t, n, http.MethodPost, "a/"+message)
			if p.Code != segue.ErrPoisoned.Code() || p.Recovered != recovered || p.Recovered == strings.Contains(p.Title, "poisoned") {
				t.Errorf("request %d: %+v", i, p)
			}
		}
	})
}

func TestInternalMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		owner := c.Start(release("1.0.0",
			action("expire", func(_ *node.Turn, s *counter) error { s.N++; return nil }, node.Internal()),
			node.Query("peek", func(_ *node.Turn, s *counter, _ none) (counter, error) { return *s, nil }, node.Internal())))
		unaware := c.Launch(release("0.9.0"))

		for i, p := range []admin.Problem{
			problem(t, owner, http.MethodPost, "a/expire"), problem(t, owner, http.MethodGet, "a/peek"),
			problem(t, unaware, http.MethodPost, "a/expire"),
		} {
			if p.Code != segue.ErrUnknownMessage.Code() {
				t.Errorf("request %d: %+v", i, p)
			}
		}

		expect(t, owner, "a", "expire", 1)
	})
}
