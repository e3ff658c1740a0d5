package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/segue-cluster/segue/examples/auction/internal/sale"
	"github.com/segue-cluster/segue/node"
)

// statusReset tells the page to discard its bids and start over.
const statusReset websocket.StatusCode = 4000

var errAhead = errors.New("the client has more bids than the lot")

// An update is one WebSocket message.
type update struct {
	Lot    sale.Summary `json:"lot"`
	Zone   string       `json:"zone"`   // of Lot.Closes; JSON times carry only an offset
	Server string       `json:"server"` // release of the node that holds the socket
	Bids   []sale.Bid   `json:"bids,omitempty"`
}

// feed streams the lot and every bid that follows the number in the parameter "after".
func (s *site[S]) feed(w http.ResponseWriter, r *http.Request) {
	after, err := strconv.Atoi(cmp.Or(r.URL.Query().Get("after"), "0"))
	if err != nil || after < 0 {
		http.Error(w, "after must be a bid number", http.StatusBadRequest)

		return
	}

	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return // Accept has answered
	}

	ctx := conn.CloseRead(r.Context())
	ended := make(chan error, 1)

	go func() { ended <- s.stream(ctx, conn, after) }()

	status := websocket.StatusTryAgainLater

	select {
	case <-node.Stopping(ctx):
		status = websocket.StatusServiceRestart
	case err := <-ended:
		if errors.Is(err, errAhead) {
			status = statusReset
		}
	}

	_ = conn.Close(status, "")
}

// stream follows the lot wherever it moves. Watch may skip intermediate summaries, so bids are
// fetched by number.
func (s *site[S]) stream(ctx context.Context, conn *websocket.Conn, after int) error {
	if err := s.open(ctx); err != nil {
		return err
	}

	// A shared watch can lag behind the client's previous node; a direct query cannot.
	current, err := s.handles.Summary.Call(ctx, s.node, lot, sale.Summarize{})
	if err != nil {
		return err
	}

	if after > current.Bids {
		return errAhead
	}

	for summary, err := range s.handles.Summary.Watch(ctx, s.node, lot, sale.Summarize{}) {
		if err != nil {
			return err
		}

		if after, err = s.catchUp(ctx, conn, summary, after); err != nil {
			return err
		}
	}

	return nil
}

// catchUp sends a summary with the bids that the client lacks, and returns the last number sent.
func (s *site[S]) catchUp(ctx context.Context, conn *websocket.Conn, summary sale.Summary, after int) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()

	for {
		page, err := s.handles.History.Call(ctx, s.node, lot, sale.History{After: after})
		if err != nil {
			return 0, err
		}

		u := update{Lot: summary, Zone: summary.Closes.Location().String(), Server: s.release, Bids: page.Bids}
		if err := wsjson.Write(ctx, conn, u); err != nil {
			return 0, fmt.Errorf("send an update: %w", err)
		}

		if after += len(page.Bids); after >= summary.Bids || len(page.Bids) == 0 {
			return after, nil
		}
	}
}
