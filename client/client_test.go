package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/client"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	amount     struct{ Cents int }
	amountV2   struct{ Total int }
	limitError struct{ Limit int }
)

func (e *limitError) Error() string { return fmt.Sprint("over the limit of ", e.Limit) }

var (
	errZero  = errors.New("zero amount")
	declared = segue.ErrorDecls{segue.DeclareError("zero", 503, errZero), segue.DeclareErrorType[*limitError]("limit", 409)}
	deposit  = client.Method[amount, amount]{Kind: "account", Name: "deposit"}
)

func accounts[R any](reply func(int) R, options ...node.MessageOption) []node.Kind {
	return []node.Kind{node.NewKind(schema.MustDefine[amount]("account", 1), node.Errors(declared...),
		node.On("deposit", func(_ *node.Turn, balance *amount, m amount) (R, error) {
			switch {
			case m.Cents == 0:
				return reply(0), errZero
			case m.Cents > 100:
				return reply(0), &limitError{100}
			}

			balance.Cents += m.Cents

			return reply(balance.Cents), nil
		}, options...))}
}

func accountsV1() []node.Kind { return accounts(func(n int) amount { return amount{n} }) }

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func newClient(t *testing.T, cfg client.Config) *client.Client {
	t.Helper()

	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(c.Close)

	return c
}

func TestLostRepliesTakeEffectOnceAcrossReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := seguetest.New(t)
		old := cluster.Start(node.Config{Kinds: accountsV1()})
		next := cluster.Start(node.Config{Release: "1.1.0", Kinds: accounts(func(n int) amountV2 { return amountV2{n} },
			node.ReplySteps(schema.Lens(1, "Rename Cents.", schema.Rename("Cents", "Total"))))})

		drop := false
		c := newClient(t, client.Config{
			Gateways: []string{old.Addrs().Gateway, next.Addrs().Gateway},
			Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
				resp, err := next.HTTPClient().Transport.RoundTrip(r)
				if err == nil && drop {
					drop = false
					resp.Body.Close()

					return nil, io.ErrUnexpectedEOF
				}

				return resp, err
			}),
		})

		for i, step := range []func(){func() {}, func() {}, func() { cluster.Rollout("1.1.0") }, func() {}, func() { cluster.Stop(old) }} {
			step()

			drop = true

			if got, err := deposit.Call(t.Context(), c, "a/../b ?%", amount{1}); err != nil || got.Cents != i+1 {
				t.Fatalf("deposit = %v, %v, want %d", got, err, i+1)
			}
		}
	})
}

func TestErrorsKeepTheirIdentity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := seguetest.New(t).Start(node.Config{Kinds: accountsV1(), GatewayToken: "token"})
		cfg := client.Config{Gateways: []string{n.Addrs().Gateway}, Transport: n.HTTPClient().Transport, Errors: declared}
		ctx, anonymous := t.Context(), newClient(t, cfg)
		cfg.Token = "token\n"
		c := newClient(t, cfg)
		errOf := func(_ any, err error) error { return err }

		for want, err := range map[error]error{
			errZero:                 errOf(deposit.Call(ctx, c, "a", amount{})),
			client.ErrUnauthorized:  errOf(deposit.Call(ctx, anonymous, "a", amount{1})),
			segue.ErrBadRequest:     errOf(deposit.CallOnce(ctx, c, "two\nlines", "a", amount{1})),
			segue.ErrNotYetServed:   errOf(client.Method[amount, amount]{Kind: "account", Name: "typo"}.Call(ctx, c, "a", amount{1})),
			segue.ErrOutcomeUnknown: errOf(client.Method[amount, amountV2](deposit).Call(ctx, c, "a", amount{1})),
			segue.ErrApplied:        errOf(client.Method[amount, amountV2](deposit).Call(ctx, c, "b", amount{1})),
			nil:                     errOf(client.Method[amount, struct{}](deposit).Call(ctx, c, "a", amount{1})),
		} {
			if !errors.Is(err, want) || errors.Is(err, segue.ErrDeadline) {
				t.Errorf("got %v, want %v", err, want)
			}
		}

		_, err := deposit.Call(ctx, c, "a", amount{101})
		if e, ok := errors.AsType[*limitError](err); !ok || e.Limit != 100 {
			t.Errorf("got %v, want a limitError of 100", err)
		}
	})
}

func respond(status int, body string) roundTripper {
	return func(*http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		w.WriteHeader(status)
		w.WriteString(body)

		return w.Result(), nil
	}
}

func problem(err error) roundTripper {
	p := httpapi.ProblemOf(err)
	body, _ := json.Marshal(p)

	return respond(p.Status, string(body))
}

func TestRetryPolicy(t *testing.T) {
	ok := respond(200, "{}")
	broken := func(*http.Request) (*http.Response, error) { return nil, io.EOF }
	refused := func(*http.Request) (*http.Response, error) {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	silent := func(r *http.Request) (*http.Response, error) { <-r.Context().Done(); return nil, r.Context().Err() }

	for name, tt := range map[string]struct {
		attempts []roundTripper
		want     error
		unknown  bool
	}{
		"transient":           {[]roundTripper{refused, problem(segue.ErrStopping), respond(503, "<html>"), problem(segue.ErrDeadline), ok}, nil, false},
		"one silent gateway":  {[]roundTripper{silent, ok}, nil, false},
		"all silent":          {[]roundTripper{silent, silent}, segue.ErrDeadline, true},
		"older gateway":       {[]roundTripper{problem(segue.ErrNotYetServed), ok}, nil, false},
		"long Retry-After":    {[]roundTripper{refused, problem(segue.ErrMemoryLimit)}, segue.ErrMemoryLimit, false},
		"refusal after break": {[]roundTripper{broken, problem(segue.ErrProcessLost)}, segue.ErrProcessLost, true},
		"handler after break": {[]roundTripper{broken, problem(segue.ErrHandler)}, segue.ErrHandler, false},
		"two breaks":          {[]roundTripper{respond(502, ""), broken}, io.EOF, true},
		"poison":              {[]roundTripper{problem(fmt.Errorf("%s: %w", wiretext.PoisonRequest, segue.ErrOutcomeUnknown))}, segue.ErrOutcomeUnknown, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var seen []*http.Request

			c := newClient(t, client.Config{
				Gateways: []string{"127.0.0.1:1", "https://127.0.0.1:2/prefix/"},
				Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
					if n := len(seen); n == len(tt.attempts) || (n > 0 && seen[n-1].Host == r.Host) {
						t.Fatalf("%s: unexpected attempt %d at %s", name, n+1, r.Host)
					}

					seen = append(seen, r)

					return tt.attempts[len(seen)-1](r)
				}),
			})

			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			defer cancel()

			_, err := deposit.Call(ctx, c, "a", amount{1})
			if !errors.Is(err, tt.want) || errors.Is(err, segue.ErrOutcomeUnknown) != tt.unknown || len(seen) != len(tt.attempts) {
				t.Errorf("%s: got %v after %d attempts, want %v (unknown outcome: %v)", name, err, len(seen), tt.want, tt.unknown)
			}
		})
	}
}

func TestNewReportsEveryProblem(t *testing.T) {
	_, err := client.New(client.Config{Gateways: []string{"", "ftp://localhost", "user:secret@localhost"}, Timeout: time.Hour, Token: "a\nb"})

	for _, want := range []string{"gateway 1", "gateway 2", "gateway 3", "timeout 1h", "token"} {
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("New() = %v, want %q and no password", err, want)
		}
	}

	if _, err := client.New(client.Config{}); err == nil {
		t.Error("New() accepted an empty list of gateways")
	}
}
