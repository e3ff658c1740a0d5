//go:build scenarios

package service_test

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

const (
	// Each set of parts has a shard of its own, because one process can change how its whole shard moves.
	shards = 8
	// A block needs four members, and the first process of a session moves singly.
	perShard = 6
)

// A wallet is a process with a state and some other parts.
type wallet struct {
	address string
	shard   segue.ShardID
	parts   []part
	rich    bool
}

func (x wallet) String() string { return fmt.Sprint(x.address, " with ", x.parts) }

// cents returns the sum of those of the given parts that the wallet has.
func (x wallet) cents(parts ...part) (sum int64) {
	for _, p := range parts {
		if slices.Contains(x.parts, p) {
			sum += x.order(p).Cents
		}
	}

	return sum
}

func (x wallet) order(p part) order {
	if p == state && x.rich {
		return order{p, p.cents() + fortune}
	}

	return order{p, p.cents()}
}

func walletsFor(p place) (list []wallet) {
	sets, all := [][]part{{state}}, []part{state}

	for x := state + 1; x <= replies; x++ {
		if p.holds(x) {
			sets, all = append(sets, []part{state, x}), append(all, x)
		}
	}

	key := 0

	for i, parts := range append(sets, all) {
		for found := 0; found < perShard; key++ {
			addr := segue.Address{Kind: "wallet", Key: fmt.Sprint(key)}
			if shard := segue.ShardOf(addr, shards); int(shard) == i {
				list = append(list, wallet{address: addr.String(), shard: shard, parts: parts, rich: found%3 == 2})
				found++
			}
		}
	}

	return list
}

func (w *world) rich() (count int) {
	for _, x := range w.wallets {
		if x.rich {
			count++
		}
	}

	return count
}

// fill creates the wallets.
func (w *world) fill(m *machine) {
	w.wallets = walletsFor(w.place)

	for _, x := range w.wallets {
		for _, p := range x.parts {
			_, err := w.order(m, x, p)
			w.check(err)
		}
	}

	w.Advance(6 * time.Second) // an outbox with a waiting message records its dead letters every 5 s

	w.check(w.wantLetters(w.letters()))
}

// order returns the reply in cents. Only the order for a cached reply has a request ID.
func (w *world) order(m *machine, x wallet, p part) (int64, error) {
	if m.release == older {
		return send[euros](w, m, x, p)
	}

	return send[cents](w, m, x, p)
}

func send[A amount](w *world, m *machine, x wallet, p part) (int64, error) {
	var (
		reply A
		err   error
	)

	if p == replies {
		reply, err = node.CallOnce[A](w.Context(), m.Node.Node, "once", x.address, x.order(p))
	} else {
		reply, err = node.Call[A](w.Context(), m.Node.Node, x.address, x.order(p))
	}

	return reply.cents(), err
}

// letters returns the messages of the dead letters, by the process that must hold them.
func (w *world) letters() map[string][]string {
	held := map[string][]string{}

	for _, x := range w.wallets {
		if slices.Contains(x.parts, deadLetters) {
			held[x.address] = []string{"bonus", "gift"}
		}
	}

	return held
}

// wantLetters requires the given dead letters, and no others.
func (w *world) wantLetters(want map[string][]string) error {
	list, err := w.Admin().DeadLetters(w.Context(), "")
	w.check(err)

	held := map[string][]string{}
	for _, letter := range list.Letters {
		held[letter.Process] = append(held[letter.Process], letter.Message)
		slices.Sort(held[letter.Process])
	}

	if !maps.EqualFunc(held, want, slices.Equal) {
		return fmt.Errorf("the dead letters are %q, want %q; errors: %q", held, want, list.Errors)
	}

	return nil
}

func (w *world) wantTotal(what, address string, want int64) {
	w.Helper()

	got, err := node.Ask[total](w.Context(), w.newest().Node.Node, address, "total", struct{}{})
	if err != nil || got.Cents != want {
		w.Errorf("%s has %d cents, want %d; error: %v", what, got.Cents, want, err)
	}
}

// verify requires that every part is still pending, and then takes effect once with its amount.
func (w *world) verify() {
	for _, x := range w.wallets {
		if slices.Contains(x.parts, replies) {
			if got, err := w.order(w.newest(), x, replies); err != nil || got != replies.cents() {
				w.Errorf("%s repeats its reply as %d cents, want %d; error: %v", x, got, replies.cents(), err)
			}
		}

		w.wantTotal("before its timers, "+x.String(), x.address, x.cents(state, replies))
	}

	w.check(w.wantLetters(w.letters()))
	w.service.repaired.Store(true)

	for holder := range w.letters() {
		_, err := w.Admin().ResolveDeadLetters(w.Context(), admin.RetryDeadLetters, admin.DeadLetterRequest{Process: holder, All: true})
		w.check(err)
	}

	w.Advance(delay + time.Second)

	var closed, broken int64

	for _, x := range w.wallets {
		w.wantTotal(x.String(), x.address, x.cents(state, replies, timers, retries, deadLetters))
		closed += x.cents(outbox)
		broken += x.cents(deadLetters)
	}

	if w.place.holds(outbox) {
		w.wantTotal("the receiver of the outboxes", closedTill, closed)
	}

	if w.place.holds(deadLetters) {
		w.wantTotal("the receiver of the dead letters", brokenTill, broken)
	}
}
