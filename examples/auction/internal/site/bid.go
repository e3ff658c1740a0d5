package site

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/examples/auction/internal/sale"
)

const maxBody = 1 << 10

// bid places an offer. After a 503 or a broken connection, the client repeats the request with
// the same Idempotency-Key, at any node, and the bid is placed once.
func (s *site[S]) bid(w http.ResponseWriter, r *http.Request) {
	var offer sale.Offer
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&offer); err != nil {
		http.Error(w, `want JSON such as {"bidder": "Paddle 7", "amount": "1250.50"}`, http.StatusBadRequest)

		return
	}

	err := offer.Validate()
	if err == nil {
		_, err = s.handles.Bid.CallOnce(r.Context(), s.node, r.Header.Get("Idempotency-Key"), lot, offer)
	}

	switch {
	case err == nil:
		w.WriteHeader(http.StatusNoContent)
	case errors.Is(err, sale.ErrInvalid), errors.Is(err, segue.ErrBadRequest):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, sale.ErrTooLow), errors.Is(err, sale.ErrClosed), errors.Is(err, segue.ErrNotFound):
		http.Error(w, err.Error(), http.StatusConflict)
	default:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}
