package handoff

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

// client is a client session that writes to processes and records the acknowledged writes.
type client struct {
	c    *testCluster
	lane byte
	n    map[segue.Address]uint64
}

func newClient(c *testCluster, lane byte) *client {
	return &client{c: c, lane: lane, n: map[segue.Address]uint64{}}
}

// write retries a request until it gets a reply.
func (k *client) write(addr segue.Address, limit time.Duration) error {
	k.n[addr]++

	id := uint64(k.lane)<<32 | k.n[addr]
	r := Request{Client: ClientID{ClientLane, k.lane}, N: k.n[addr], Base: k.n[addr]}
	r.Body.Bytes = binary.BigEndian.AppendUint64(nil, id)

	began := time.Now()

	var last Effect

	for time.Since(began) < limit {
		r.Age = int64(time.Since(began))

		e, answered := k.c.nodes[k.c.serves(addr)].ask(addr, &r, time.Second)
		if answered && e.Kind == EffectReply {
			return nil
		}

		last = e

		time.Sleep(2 * time.Millisecond)
	}

	return fmt.Errorf("%s, request %d: not answered in %s, last %d %s %s: %w",
		addr, r.N, limit, last.Kind, last.Refusal, last.Detail, segue.ErrDeadline)
}

// verify compares every process on its owner with the acknowledged writes.
func (c *testCluster) verify(clients []*client, procs []segue.Address) {
	c.t.Helper()

	for _, addr := range procs {
		owner := c.serves(addr)
		got := map[byte][]uint64{}
		state := c.nodes[owner].state(addr)

		for ; len(state) > 0; state = state[8:] {
			id := binary.BigEndian.Uint64(state)
			got[byte(id>>32)] = append(got[byte(id>>32)], id&0xffffffff)
		}

		for _, k := range clients {
			var want []uint64
			for n := range k.n[addr] {
				want = append(want, n+1)
			}

			if !slices.Equal(got[k.lane], want) {
				c.t.Errorf("%s at %s ran %v of client %d, want 1 to %d once each", addr, nodeName(owner), got[k.lane], k.lane, len(want))
			}
		}
	}
}

func addresses(n int) []segue.Address {
	var list []segue.Address
	for i := range n {
		list = append(list, segue.Address{Kind: "donor", Key: fmt.Sprint(i)})
	}

	return list
}

// populate creates processes on node A.
func (c *testCluster) populate(k *client, procs []segue.Address) {
	c.t.Helper()

	for _, addr := range procs {
		if err := k.write(addr, 10*time.Second); err != nil {
			c.t.Fatal(err)
		}
	}
}
