//go:build simulation

package mutants_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

type object = map[string]any

// A call is a request to the gateway.
type call struct {
	process, message string
	body             object
}

// A workload draws calls without looking at their replies, so that every mutant gets the same ones.
type workload struct {
	*rand.Rand

	zipf     *rand.Zipf
	calls    int
	counters map[string]int
}

func newWorkload(seed uint64) *workload {
	r := rand.New(rand.NewPCG(seed, 0))

	return &workload{Rand: r, zipf: rand.NewZipf(r, 1.2, 2, 39), counters: map[string]int{}}
}

// key draws from a Zipf distribution whose popular keys change over time.
func (w *workload) key() string { return fmt.Sprint(w.calls/250*5 + int(w.zipf.Uint64())) }

// next counts from 1. One number in twenty is a repetition.
func (w *workload) next(counter string) int {
	if w.counters[counter] == 0 || w.IntN(20) > 0 {
		w.counters[counter]++
	}

	return w.counters[counter]
}

// draw replaces one field in a tenth of the calls by an unusual value.
func (w *workload) draw(traffic func(*workload) call) call {
	w.calls++

	c := traffic(w)
	if len(c.body) == 0 || w.IntN(10) > 0 {
		return c
	}

	name := slices.Sorted(maps.Keys(c.body))[w.IntN(len(c.body))]

	switch c.body[name].(type) {
	case int:
		c.body[name] = []int64{-1, 0, 1, 1 << 40}[w.IntN(4)]
	case string:
		c.body[name] = []string{"", "0.001", "1e12", strings.Repeat("x", 3000)}[w.IntN(4)]
	}

	return c
}

func donations(w *workload) call {
	key, name := w.key(), fmt.Sprint("donor ", w.IntN(100))
	process, cents := "campaign/"+key, 100+w.IntN(5000)
	first := w.next(key) == 1

	switch n := w.IntN(100); {
	case first || n < 3:
		return call{process, "open", object{"title": "Campaign " + key, "story": "Told by " + name}}
	case n < 55:
		return call{process, "donate", object{"id": w.next("donation " + key), "donor": name, "cents": cents}}
	case n < 60:
		to := w.key()

		return call{process, "grant", object{"id": w.next("donation " + to), "to": to, "cents": cents}}
	case n < 75: // it expires between two calls
		return call{process, "offer", object{"id": w.next("offer " + key), "sponsor": name, "cents": cents, "millis": 1005 + 1000*w.IntN(8)}}
	case n < 90:
		return call{process, "total", nil}
	}

	return call{process, "history", nil}
}

// inCurrencies is the traffic of releases that know currencies.
func inCurrencies(w *workload) call {
	c := donations(w)
	if c.message == "open" || c.message == "donate" {
		c.body["currency"] = []string{"", "", "USD", "EUR"}[w.IntN(4)]
	}

	return c
}

func bids(w *workload) call {
	key := w.key()
	process, age := "lot/"+key, w.next(key)

	switch n := w.IntN(100); {
	case age == 1 || n < 3: // it closes between two calls
		closes := time.Now().Add(time.Duration(5+w.IntN(30))*time.Second + callEvery/2).UTC()

		return call{process, "open", object{"Title": "Lot " + key, "Opening": "10", "Closes": closes}}
	case n < 65:
		return call{process, "bid", object{"bidder": fmt.Sprint("bidder ", w.IntN(100)), "amount": fmt.Sprintf("%d.%02d", 3*age+w.IntN(12), w.IntN(100))}}
	}

	return call{process, "summary", nil}
}
