package workload_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/segue-cluster/segue/examples/donation/ledger"
)

// A fault is what the server does with a donation instead of applying and acknowledging it.
type fault int

const (
	none        fault = iota
	lose              // acknowledges it, then forgets it
	double            // acknowledges it, then applies it again
	swap              // acknowledges it, but applies the previous one again instead
	dropReply         // applies it and closes the connection
	dropAll           // as dropReply, and forgets the request ID
	reject            // fails in the handler
	unavailable       // answers 503
	gone              // answers 410
	broken            // answers 500
)

// A campaign is the server's state of one key. It is the reply to both queries.
type campaign struct {
	Cents     uint64        `json:"cents"`
	Donations uint64        `json:"donations"`
	Currency  string        `json:"currency"`
	Donated   ledger.Ledger `json:"donated"`
	Offers    []uint64      `json:"offers"`
	Expired   ledger.Ledger `json:"expired"`

	replies map[string]reply // by request ID
}

func (c *campaign) apply(id, cents uint64) {
	c.Donated.Add(id)
	c.Cents += cents
	c.Donations = c.Donated.Len()
}

type reply struct {
	status int // 0 closes the connection
	body   string
}

// A server is a gateway of the donation example on loopback, with faults.
type server struct {
	addr string

	mu        sync.Mutex // guards the fields below
	campaigns map[string]*campaign
	faults    map[uint64]fault // of the victim, by donation; each strikes once
}

// victim is the key of the campaign that has the faults.
const victim = "c1"

func newServer(t *testing.T, faults map[uint64]fault) *server {
	t.Helper()

	s := &server{campaigns: map[string]*campaign{}, faults: faults}

	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/call/campaign/{key}/{message}", func(w http.ResponseWriter, r *http.Request) {
		answer := s.handle(r)
		if answer.status == 0 {
			panic(http.ErrAbortHandler)
		}

		w.WriteHeader(answer.status)
		fmt.Fprint(w, answer.body)
	})

	listener := httptest.NewServer(mux)
	t.Cleanup(listener.Close)
	s.addr = listener.Listener.Addr().String()

	return s
}

func (s *server) edit(f func(*campaign)) {
	s.mu.Lock()
	defer s.mu.Unlock()

	f(s.campaigns[victim])
}

func (s *server) handle(r *http.Request) reply {
	var m struct {
		ID       uint64 `json:"id"`
		Cents    uint64 `json:"cents"`
		Currency string `json:"currency"`
	}

	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		return reply{http.StatusBadRequest, err.Error()}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	key := r.PathValue("key")

	switch r.PathValue("message") {
	case "open":
		s.campaigns[key] = &campaign{Currency: m.Currency, replies: map[string]reply{}}
	case "offer":
		s.campaigns[key].Expired.Add(m.ID)
	case "donate":
		return s.donate(key, r.Header.Get("Segue-Request-Id"), m.ID, m.Cents)
	}

	body, _ := json.Marshal(s.campaigns[key])

	return reply{http.StatusOK, string(body)}
}

func (s *server) donate(key, requestID string, id, cents uint64) reply {
	c := s.campaigns[key]
	if cached, ok := c.replies[requestID]; ok {
		return cached
	}

	planted := none
	if key == victim {
		planted = s.faults[id]
		delete(s.faults, id)
	}

	answer := reply{http.StatusOK, fmt.Sprintf(`{"id":%d,"total":%d}`, id, c.Cents+cents)}

	switch planted {
	case none:
		c.apply(id, cents)
	case lose:
	case double:
		c.apply(id, cents)
		c.apply(id, cents)
	case swap:
		c.apply(id-1, cents)
	case dropReply:
		c.apply(id, cents)
		c.replies[requestID] = answer

		return reply{}
	case dropAll:
		c.apply(id, cents)

		return reply{}
	case reject:
		answer = reply{http.StatusUnprocessableEntity, `{"code":"handler"}`}
	case unavailable:
		return reply{http.StatusServiceUnavailable, `{"code":"retry"}`}
	case gone:
		return reply{http.StatusGone, `{"code":"process_lost"}`}
	case broken:
		return reply{http.StatusInternalServerError, `{"code":"internal"}`}
	}

	c.replies[requestID] = answer

	return answer
}
