package site

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/examples/integrations/auction/internal/sale"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestCatalogHasPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := schema.MustDefine[sale.Sale]("lot", 1)
		s := &site[sale.Sale]{handles: sale.Declare(state)}
		s.node = seguetest.New(t).Start(node.Config{Kinds: []node.Kind{node.NewKind(state,
			s.handles.Open.On(func(*node.Turn, *sale.Sale, sale.Open) (struct{}, error) { return struct{}{}, nil }),
			s.handles.Summary.On(func(t *node.Turn, _ *sale.Sale, _ sale.Summarize) (sale.Summary, error) {
				return sale.Summary{Title: t.Key()}, nil
			}),
		)}}).Node

		for i := range 101 {
			if _, err := s.handles.Open.Call(t.Context(), s.node, fmt.Sprint(100+i), sale.Open{}); err != nil {
				t.Fatal(err)
			}
		}

		get := func(after string) (c catalog) {
			w := httptest.NewRecorder()
			s.lots(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/lots?after="+after, http.NoBody))
			json.Unmarshal(w.Body.Bytes(), &c)

			return c
		}

		first := get("")
		if last := get(first.Next); len(first.Lots) != 100 || len(last.Lots) != 1 || last.Lots["200"].Title != "200" || last.Next != "" {
			t.Errorf("got %d lots and then %+v, want 100 and then lot 200", len(first.Lots), last)
		}
	})
}
