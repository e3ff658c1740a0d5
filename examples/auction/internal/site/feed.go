package site

import (
	"errors"
	"net/http"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/segue-cluster/segue/examples/auction/internal/sale"
	"github.com/segue-cluster/segue/stream"
)

// An update is the WebSocket message that carries a lot's summary. Every other message on the socket is an item of
// the stream of bids.
type update struct {
	Lot    sale.Summary `json:"lot"`
	Zone   string       `json:"zone"`   // time zone of Lot.Closes; JSON times carry only an offset
	Server string       `json:"server"` // release of the node that holds the socket
}

// feed serves a WebSocket. It registers the viewer as present at the lot, and sends the lot's summary and the bids
// that follow the cursor in the query parameter "after".
func (s *site[S]) feed(w http.ResponseWriter, r *http.Request) {
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return // Accept has already written the error response
	}
	defer conn.Close(websocket.StatusServiceRestart, "") //nolint:errcheck // the page reconnects even if Close fails

	ctx := conn.CloseRead(r.Context())

	err = errors.Join(s.open(ctx), s.node.Attach(ctx, "lot/"+lot, r.FormValue("viewer")))
	if err != nil {
		return
	}

	go func() {
		for summary, err := range s.handles.Summary.Watch(ctx, s.node, lot, sale.Summarize{}) {
			if err == nil { // the loop below gets the same errors, and handles them
				_ = wsjson.Write(ctx, conn, update{Lot: summary, Zone: summary.Closes.Location().String(), Server: s.release})
			}
		}
	}()

	for item, err := range s.handles.Bids.Follow(ctx, s.node, lot, stream.Cursor(r.FormValue("after"))) {
		if err != nil || wsjson.Write(ctx, conn, item) != nil {
			return
		}
	}
}
