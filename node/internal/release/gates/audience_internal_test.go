//go:build simulation

package gates

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"

	"github.com/segue-cluster/segue/node/internal/core/paired"
)

// An audience is the random visitors of the simulated website. Times are seconds since the start of the rollout.
type audience struct {
	dice

	send func(client int, method, path, query string) (status int)
	on   func(client int) *build // the release that serves a client now
	now  int

	history              int
	think, page, session float64 // mean seconds between actions, and mean lifetimes
	mistypes, unattended float64 // shares of the logins, and of the pages
	purge, deletion      int     // when all sessions expire, and when the most popular item is deleted
	browsers             []browser
	scans                []scan
}

type browser struct {
	client       int
	page, stream *build // the releases that served them; nil before that
	expires      int
	unattended   bool // the page repeats a refused request instead of logging in
	typing       bool // it shows the login form
	clumsy       bool // the last password was wrong
	form         *build
	submits      int
}

// A scan asks for missing paths or guesses passwords.
type scan struct {
	during

	first, clients, rate int
	guesses              bool
}

func newAudience(seed uint64) *audience {
	a := &audience{dice: dice{rand.New(rand.NewPCG(seed, 3))}}
	a.browsers = make([]browser, int(a.between(5, 500)))
	a.history, a.think = int(a.between(60, 240)), max(a.between(2, 30), float64(len(a.browsers))/40)
	a.page, a.session = a.between(10, 600), a.between(120, 3600)
	a.mistypes, a.unattended = a.between(0.02, 0.3), a.between(0.01, 0.2)
	a.purge, a.deletion = a.rand.IntN(10*rolloutEnd), a.rand.IntN(5*rolloutEnd)
	a.now = -a.history

	for i := range a.browsers {
		a.browsers[i] = a.arrive()
	}

	for range a.rand.IntN(4) {
		s := scan{during: during{a.rand.IntN(rolloutEnd+60) - 60, int(a.between(5, 300))}, clients: 1, guesses: a.chance(0.3)}
		s.first, s.rate = a.rand.IntN(paired.ClientGroups), int(a.between(1, 30))

		if a.chance(0.3) {
			s.clients = int(a.between(2, 200))
		}

		a.scans = append(a.scans, s)
	}

	return a
}

func (a *audience) String() string {
	return fmt.Sprintf("%d browsers, %.0f s between actions, pages of %.0f s, sessions of %.0f s, purge at %d, deletion at %d, scans %v",
		len(a.browsers), a.think, a.page, a.session, a.purge, a.deletion, a.scans)
}

func (a *audience) arrive() browser {
	return browser{
		client: a.rand.IntN(paired.ClientGroups), unattended: a.chance(a.unattended), typing: a.chance(0.5),
		expires: a.now + int(a.session*a.rand.ExpFloat64()),
	}
}

// step sends the requests of one second.
func (a *audience) step() {
	for i := range a.browsers {
		b := &a.browsers[i]
		if a.chance(0.3 / a.page) {
			*b = a.arrive()
		}

		if a.now == a.purge {
			b.expires = a.now
		}

		a.act(b)
	}

	for _, s := range a.scans {
		for i := 0; s.has(a.now) && i < s.rate; i++ {
			client := (s.first + 37*a.rand.IntN(s.clients)) % paired.ClientGroups
			paths := []string{"/%d.php", "/.git/%d", "/assets/jquery-%d.js", "/assets/%d.bak", "/api/items/%d"}

			if s.guesses {
				a.send(client, http.MethodPost, "/login", "wrong")
			} else {
				a.send(client, http.MethodGet, fmt.Sprintf(paths[a.rand.IntN(len(paths))], a.rand.IntN(1000)), "wrong")
			}
		}
	}

	a.now++
}

func (a *audience) act(b *browser) {
	switch {
	case b.typing:
		if a.chance(0.2) {
			a.logIn(b)
		}
	case b.form != nil:
		if a.now >= b.submits {
			a.send(b.client, http.MethodPost, b.form.form, queryIf(a.chance(0.3), "special"))
			b.form = nil
		}
	case b.page == nil, a.chance(1 / a.page):
		a.load(b)
	case b.stream != a.on(b.client) && a.chance(0.5):
		if a.call(b, "/api/events", "") {
			b.stream = a.on(b.client)
		}
	case !a.chance(1 / a.think):
	case a.chance(0.1):
		a.send(b.client, http.MethodGet, "/", "")
		b.form, b.submits = a.on(b.client), a.now+int(a.between(1, 40))
	case a.chance(0.1):
		a.send(b.client, http.MethodGet, fmt.Sprintf("/assets/part%c-%s.js", 'a'+int(a.between(1, 20)), b.page.hash), "")
	default:
		item := int(a.between(1, 50))
		a.call(b, fmt.Sprint("/api/items/", item), queryIf(item == 40 || (item == 1 && a.now >= a.deletion), "wrong"))
	}
}

func (a *audience) logIn(b *browser) {
	b.clumsy = a.chance(a.mistypes) || (b.clumsy && a.chance(0.5))
	if a.send(b.client, http.MethodPost, "/login", queryIf(b.clumsy, "wrong")) == http.StatusOK {
		b.typing, b.page = false, nil
		b.expires = a.now + int(a.session*a.rand.ExpFloat64())
	}
}

func (a *audience) load(b *browser) {
	b.page, b.stream = a.on(b.client), nil

	for _, path := range []string{"/", "/assets/app." + b.page.hash + ".js", "/assets/app." + b.page.hash + ".css", "/assets/logo.png", "/favicon.ico"} {
		a.send(b.client, http.MethodGet, path, "")
	}
}

// call sends a request that needs a session, and reports whether it succeeded.
func (a *audience) call(b *browser, path, query string) bool {
	if a.now >= b.expires {
		query = "expired"
	}

	status := a.send(b.client, http.MethodGet, path, query)
	b.typing = !b.unattended && slices.Contains([]int{http.StatusUnauthorized, http.StatusFound}, status)

	return status == http.StatusOK
}

func queryIf(condition bool, query string) string {
	if condition {
		return query
	}

	return ""
}
