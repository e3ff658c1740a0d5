//go:build e2e && linux

package overload_test

import (
	"crypto/rand"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	// A shop is a process of an ordinary service.
	shop struct{ History []string }
	// A sale waits for a database, calls a chain of suppliers, and computes, also on further goroutines.
	sale struct {
		Wait                       time.Duration
		Suppliers, Rounds, Helpers int
	}
	// A revision adds entries of 64 KiB to the history, or drops the oldest. Above Most entries, half are dropped.
	revision struct{ Add, Drop, Most int }
)

// shops has the handlers and the routes of that service.
type shops struct{ node *node.Node }

func (s *shops) sell(t *node.Turn, _ *shop, m sale) (count, error) {
	time.Sleep(m.Wait)

	if m.Suppliers > 0 {
		if _, err := node.Call[count](t.Context(), s.node, "shop/for-"+t.Key(), sale{Suppliers: m.Suppliers - 1}); err != nil {
			return count{}, err
		}
	}

	var helpers sync.WaitGroup
	for range m.Helpers {
		helpers.Go(func() { compute(m.Rounds) })
	}

	compute(m.Rounds)
	helpers.Wait()

	return count{}, nil
}

func revise(_ *node.Turn, s *shop, m revision) (count, error) {
	for range m.Add {
		s.History = append(s.History, strings.Repeat(rand.Text()[:16], 4<<10))
	}

	if m.Most > 0 && len(s.History) > m.Most {
		m.Drop = m.Most / 2
	}

	clear(s.History[:m.Drop])
	s.History = s.History[m.Drop:]

	return count{len(s.History)}, nil
}

func (s *shops) kind() node.Kind {
	return node.NewKind(schema.MustDefine[shop]("shop", 1), node.On("sell", s.sell), node.On("revise", revise))
}

func (s *shops) routes(n *node.Node, mux *http.ServeMux) {
	s.node = n

	mux.HandleFunc("POST /login/{rounds}", func(_ http.ResponseWriter, r *http.Request) {
		rounds, _ := strconv.Atoi(r.PathValue("rounds"))
		compute(rounds)
	})
}
