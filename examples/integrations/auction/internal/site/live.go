package site

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/http"

	"github.com/segue-cluster/segue/examples/integrations/auction/internal/sale"
	"github.com/segue-cluster/segue/node/live"
)

// live returns the handler of the page's socket.
func (s *site[S]) live() http.Handler {
	return live.MustNew(s.node, live.Config{Authorize: authorize, Expose: []live.Endpoint{
		live.Stream(s.handles.Bids),
		live.Stream(s.handles.Notices).Filter(func(a live.Access, n sale.Notice) (sale.Notice, bool) { return n, n.To == a.Member }),
		live.Call(s.handles.Bid).Bind(func(a live.Access, o *sale.Offer) { o.Account = a.Member }),
		live.Query(s.handles.Summary).Filter(func(_ live.Access, x sale.Summary) (sale.Summary, bool) {
			x.Zone, x.Server = x.Closes.Location().String(), s.release

			return x, true
		}),
	}})
}

// authorize admits each guest to the lot. The account is a hash, which keeps the cookie out of the state.
func authorize(r *http.Request, a live.Access) (account string, err error) {
	guest, err := r.Cookie("guest")
	if err != nil || a.Key != lot {
		return "", err
	}

	return fmt.Sprintf("%x", sha256.Sum256([]byte(guest.Value))), nil
}

// page opens the sale, and logs a new visitor in as a guest.
func (s *site[S]) page(w http.ResponseWriter, r *http.Request) {
	if err := s.open(r.Context()); err != nil {
		s.node.WriteError(w, r, err)

		return
	}

	if _, err := r.Cookie("guest"); err != nil {
		//nolint:gosec // not Secure, because the example has no TLS
		http.SetCookie(w, &http.Cookie{Name: "guest", Value: rand.Text(), HttpOnly: true, SameSite: http.SameSiteLaxMode})
	}

	http.ServeFileFS(w, r, static, "static/index.html")
}
