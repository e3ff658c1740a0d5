package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

const (
	perShard   = 20 // processes, if a test does not say otherwise
	writeEvery = 60 * time.Millisecond
	tryTimeout = 2 * time.Second // of one try of a write
)

// load writes to every process all the time, each write again and again with
// the same request id until its outcome is known. Each answer has to say that all
// writes before it are there, once.
type load struct {
	t       *testing.T
	f       *fixture
	ledgers []*ledger
	turn    atomic.Int64 // spreads tries over the nodes
	revive  bool         // a process that was lost is made anew

	perShard int // processes

	answered atomic.Uint64 // writes
	repeated atomic.Uint64 // tries of a write that followed one without an outcome

	stop context.CancelFunc
	wg   sync.WaitGroup
}

// ledger is one process as its only writer knows it.
type ledger struct {
	addr  segue.Address
	shard segue.ShardID

	acked atomic.Uint64 // ids 1 to acked are acknowledged
	total atomic.Uint64 // acknowledged writes, those of former lives too
	lost  atomic.Bool   // it answers that it is lost
	lives atomic.Uint64 // how often it was made anew
	token segue.Token   // of the last acknowledged write; of the writer's goroutine

	slowest atomic.Pointer[slow] // of its writes since somebody asked
}

// slow is a write that took long, from its first try to its acknowledgement.
type slow struct {
	took time.Duration
	how  string
}

// answer is one answer of a gateway.
type answer struct {
	status int
	code   segue.Code
	body   []byte
	owner  string
	token  segue.Token
}

// newLoad makes perShard processes in each shard and writes until the test ends
// or close is called.
func newLoad(ctx context.Context, t *testing.T, f *fixture) *load {
	t.Helper()

	l := &load{t: t, f: f, perShard: perShard}
	l.begin(ctx)

	return l
}

// begin makes the processes and starts their writers.
func (l *load) begin(ctx context.Context) {
	have := map[segue.ShardID]int{}

	for i := 0; len(l.ledgers) < l.perShard*l.f.shards; i++ {
		addr := segue.Address{Kind: kindName, Key: fmt.Sprintf("p%d", i)}

		shard := segue.ShardOf(addr, uint32(l.f.shards))
		have[shard]++
		if have[shard] <= l.perShard {
			p := &ledger{addr: addr, shard: shard}
			p.slowest.Store(&slow{})
			l.ledgers = append(l.ledgers, p)
		}
	}

	ctx, l.stop = context.WithCancel(ctx)
	for i, p := range l.ledgers {
		l.wg.Go(func() { l.write(ctx, p, writeEvery*time.Duration(i)/time.Duration(len(l.ledgers))) })
	}

	l.t.Cleanup(l.close)
}

// close ends the writing, when the writes under way are answered.
func (l *load) close() {
	l.stop()
	l.wg.Wait()
}

// write is the life of one writer. It begins after a while, for clients do not write in
// step: of 20 requests that come at once, the last waits for all others.
func (l *load) write(ctx context.Context, p *ledger, after time.Duration) {
	if !clock.Pause(ctx, after) {
		return
	}

	tick := time.NewTicker(writeEvery)
	defer tick.Stop()

	for id := uint64(1); ; id++ {
		if !l.one(p, id) {
			if !l.revive || !p.lost.Load() || !l.remake(p) {
				return
			}

			id = 0
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// next returns one node after the other, of those that are ready or else of all.
func (l *load) next() *child {
	nodes := slices.DeleteFunc(l.f.alive(), func(c *child) bool { return !c.serves.Load() })
	if len(nodes) == 0 {
		nodes = l.f.started()
	}

	return nodes[int(l.turn.Add(1))%len(nodes)]
}

// remake makes a process anew that was lost, as an operator does.
func (l *load) remake(p *ledger) bool {
	var err error

	for began := time.Now(); time.Since(began) < within; <-time.After(20 * time.Millisecond) {
		_, err = l.next().admin.ResetProcess(context.Background(), p.addr.String())
		if err == nil {
			p.acked.Store(0)
			p.lives.Add(1)
			p.lost.Store(false)

			return true
		}
	}

	l.t.Errorf("%s was lost and is not made anew: %v", p.addr, err)

	return false
}

// one brings one write to its end; it outlives the end of the load, so that the
// outcome is known. It reports whether the process can be written.
func (l *load) one(p *ledger, id uint64) bool {
	body, err := json.Marshal(write{ID: id})
	if err != nil {
		l.t.Error(err)

		return false
	}

	began := time.Now()
	last := ""

	for tries := 1; time.Since(began) < within; tries++ {
		at := l.next()

		a, err := l.call(context.Background(), at, p.addr, "write", body, fmt.Sprintf("%s-%d-%d", p.addr.Key, p.lives.Load(), id))

		switch {
		case err != nil:
			last = err.Error()
		case a.status == http.StatusOK:
			if a.token.Compare(p.token) < 0 {
				l.t.Errorf("%s: write %d came back with token %v after %v", p.addr, id, a.token, p.token)
			}

			var got content
			if err := json.Unmarshal(a.body, &got); err != nil || got.Count != int64(id) {
				l.t.Errorf("%s: write %d through %s is answered with %s by %s", p.addr, id, at.Name, a.body, a.owner)

				return false
			}

			p.token = a.token
			p.acked.Store(id)
			p.total.Add(1)

			if took := time.Since(began); took > p.slowest.Load().took {
				p.slowest.Store(&slow{took, fmt.Sprintf("write %d to %s through %s, by %s, after %d tries, %s", id, p.addr, at.Name, a.owner, tries, last)})
			}

			l.answered.Add(1)

			return true
		case a.code == segue.ErrProcessLost.Code():
			p.lost.Store(true)

			return false
		case again(a.code), a.code == "no_such_path": // the latter: another one has the port of a node that ended
			last = string(a.code)
		default:
			l.t.Errorf("%s: write %d through %s: %d %s", p.addr, id, at.Name, a.status, a.body)

			return false
		}

		l.repeated.Add(1)

		<-time.After(10 * time.Millisecond) // as a client would
	}

	l.t.Errorf("%s: write %d was not answered in %v, at last: %s", p.addr, id, within, last)

	return false
}

// again reports whether a refusal says that the same request may be sent again.
func again(c segue.Code) bool {
	switch c {
	case segue.ErrRetry.Code(), segue.ErrNotOwner.Code(), segue.ErrNoLeader.Code(), segue.ErrStopping.Code(),
		segue.ErrDeadline.Code(), segue.ErrOutcomeUnknown.Code(), segue.ErrMailboxFull.Code(), segue.ErrBusy.Code():
		return true
	}

	return false
}

// call makes one call through the gateway of a node.
func (l *load) call(
	ctx context.Context, at *child, to segue.Address, message string, body []byte, id string,
) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout+time.Second)
	defer cancel()

	u := fmt.Sprintf("http://%s/v1/call/%s/%s/%s", at.Addrs.Gateway, to.Kind, url.PathEscape(to.Key), message)

	r, err := fleet.Post(ctx, at.http, u, string(body), "Segue-Timeout", tryTimeout.String(), "Segue-Request-Id", id)
	if r.Status == 0 {
		return answer{}, err
	}

	a := answer{status: r.Status, body: r.Body, owner: r.Header.Get("Segue-Owner")}
	if a.status != http.StatusOK {
		var p admin.Problem

		err = json.Unmarshal(a.body, &p)
		a.code = p.Code

		return a, err
	}

	a.token, err = segue.ParseToken(r.Header.Get("Segue-Token"))

	return a, err
}

// progressed waits until every process that is not lost for good has got more
// writes acknowledged than it has now.
func (l *load) progressed(ctx context.Context, more uint64) {
	l.t.Helper()

	before := make([]uint64, len(l.ledgers))
	for i, p := range l.ledgers {
		before[i] = p.total.Load()
	}

	l.f.until(ctx, "every process that is not lost was written", func() error {
		for i, p := range l.ledgers {
			if now := p.total.Load(); (l.revive || !p.lost.Load()) && now < before[i]+more {
				return fmt.Errorf("%s in shard %d: %d writes are acknowledged, %d were", p.addr, p.shard, now, before[i])
			}
		}

		return nil
	})
}

// reported waits until the leader was told of all processes and has told
// everybody.
func (l *load) reported(ctx context.Context) {
	l.t.Helper()
	l.f.until(ctx, "every process was reported with a lease", func() error { return l.f.counted(ctx, len(l.ledgers)) })
}
