package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type till struct{ N int }

var (
	errTillClosed = errors.New("the till is closed")

	tillState = schema.MustDefine[till]("till", 1)
	payTill   = node.Declare[struct{}, struct{}](tillState, "pay")
)

// A shortfallError has a text that a caller cannot rebuild from its JSON.
type shortfallError struct {
	Note   string
	amount int
}

func (e *shortfallError) Error() string { return fmt.Sprint("short of ", e.amount) }

// tillKind fails with a wrapped error that depends on the key.
func tillKind(caller func() *node.Node) node.Kind {
	return node.NewKind(tillState,
		node.Errors(segue.DeclareErrorType[*shortfallError]("short", 402), segue.DeclareError("closed", 410, errTillClosed)),
		node.Loader(func(_ context.Context, key string) (till, error) {
			if key == "load" {
				return till{}, fmt.Errorf("secret %s: %w", strings.Repeat("<", 5000), errTillClosed)
			}

			return till{}, nil
		}),
		node.Query("look", func(*node.Turn, *till, struct{}) (struct{}, error) { return struct{}{}, nil }),
		payTill.On(func(t *node.Turn, s *till, _ struct{}) (none struct{}, err error) {
			s.N++

			switch t.Key() {
			case "sentinel":
				err = errTillClosed
			case "large":
				err = &shortfallError{Note: strings.Repeat("x", 1<<20), amount: s.N}
			case "nested":
				_, err = payTill.Call(t.Context(), caller(), "inner", none)
			default:
				err = errors.Join(errTillClosed, &shortfallError{amount: s.N})
			}

			return none, fmt.Errorf("secret: %w", err)
		}))
}

func TestAPageGetsOnlyTheOwnTextOfADeclaredError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var first *testcluster.Node

		c, cfg := newNodes(t), releaseWith("1.0.0", tillKind(func() *node.Node { return first.Node }))
		first = c.Start(cfg)
		check := func(n *testcluster.Node, err error, want string) {
			w := httptest.NewRecorder()
			n.WriteError(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil), err)

			var p admin.Problem
			if json.Unmarshal(w.Body.Bytes(), &p) != nil || p.Detail != want || strings.Contains(w.Body.String(), "secret") {
				t.Errorf("the page gets %.300s, want the detail %q", w.Body, want)
			}

			says(t, err, "secret")
		}

		// One of the nodes does not own the process, and the second one gets the cached reply.
		for _, n := range []*testcluster.Node{first, c.Start(cfg)} {
			for key, want := range map[string]string{
				"sentinel": "the till is closed", "joined": "short of 1", "large": "short of 1", "nested": "short of 1",
			} {
				_, err := payTill.CallOnce(t.Context(), n.Node, "id", key, struct{}{})
				check(n, err, want)
			}

			_, err := node.Ask[struct{}](t.Context(), n.Node, "till/load", "look", struct{}{})
			check(n, err, "the till is closed")
		}
	})
}
