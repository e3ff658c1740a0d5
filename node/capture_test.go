package node_test

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// A state comes out with other content, and only where operators ask.
func TestCapture(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pages := schema.MustDefine[text]("page", 1)
		c := newNodes(t, node.Config{
			Kinds: []node.Kind{node.NewKind(pages, node.On("write", func(_ *node.Turn, p *text, m text) (text, error) {
				p.Text += m.Text

				return *p, nil
			}))},
		})

		n, ctx := c.Node(0), c.ctx

		mustCall[text](t, n, "page/a", text{"Dear Ada, 12"})

		got, err := n.Admin().Capture(ctx, segue.Address{Kind: "page", Key: "a"})
		if err != nil || got.Kind != "page" || got.Version != 1 || len(got.Kept) > 0 {
			t.Fatalf("Capture() = %+v, %v, want a page of version 1", got, err)
		}

		p, err := pages.Load(got.State, 1)
		if err != nil || len(p.Text) != len("Dear Ada, 12") || p.Text[4] != ' ' || p.Text == "Dear Ada, 12" {
			t.Errorf("the captured page says %+v, %v, want another text of the same form", p, err)
		}

		for address, want := range map[string]int{"page/b": http.StatusNotFound, "cart/a": http.StatusNotFound} {
			a, err := segue.ParseAddress(address)
			if err != nil {
				t.Fatal(err)
			}

			_, err = n.Admin().Capture(ctx, a)
			if e, ok := errors.AsType[*admin.ProblemError](err); !ok || e.Problem.Status != want {
				t.Errorf("Capture(%s) = %v, want status %d", address, err, want)
			}
		}

		if resp, p := post(ctx, t, n, "page/a/$state", ""); resp.Status == http.StatusOK {
			t.Errorf("a gateway gives out a state: %+v", p)
		}
	})
}
