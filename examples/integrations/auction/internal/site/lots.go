package site

import (
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/segue-cluster/segue/examples/integrations/auction/internal/sale"
	"github.com/segue-cluster/segue/node"
)

// A catalog is one page of lots.
type catalog struct {
	Lots map[string]sale.Summary `json:"lots"`
	Next string                  `json:"next,omitempty"`
}

// lots lists the summaries of one page of lots, starting after the key in the query parameter "after".
func (s *site[S]) lots(w http.ResponseWriter, r *http.Request) {
	page, err := s.handles.Summary.Page(r.Context(), s.node, node.KeyRange{After: r.FormValue("after")}, sale.Summarize{})
	c := catalog{Lots: map[string]sale.Summary{}, Next: page.Next}

	for _, result := range page.Results {
		c.Lots[result.Key], err = result.Reply, cmp.Or(err, result.Err)
	}

	if err != nil {
		s.node.WriteError(w, r, err)

		return
	}

	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(c) // fails only if the client has gone
}
