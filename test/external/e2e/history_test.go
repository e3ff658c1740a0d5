//go:build e2e || soak

package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/segue-cluster/segue"
)

const (
	writers   = 2 // clients of a process that write; one more reads
	restsFor  = 50 * time.Millisecond
	checkedIn = 20 * time.Second // a history
)

// sum is the state of a process as a client can compare it: how many ids were
// written, and which in what order.
type sum struct {
	Count  int64
	Digest uint64
}

func (s sum) with(id uint64) sum { return sum{s.Count + 1, (s.Digest ^ id) * 0x100000001b3} }

// deed is what a client asks for: a write, or a read if ID is 0.
type deed struct{ ID uint64 }

// outcome is what it was told. Of a write it is the count, of a request that was
// lost with its process nothing.
type outcome struct {
	Sum  sum
	Lost bool
}

// tale is the history of a process since the last account.
type tale struct {
	addr  segue.Address
	shard segue.ShardID
	begin sum
	lost  atomic.Bool

	mu  sync.Mutex // guards the field below
	ops []porcupine.Operation
}

// check returns an error unless the answers are those of one process that did one
// thing after the other.
func (p *tale) check() error {
	model := porcupine.Model{
		Init: func() any { return p.begin },
		Step: func(state, input, output any) (bool, any) {
			s := state.(sum)
			in := input.(deed)
			out := output.(outcome)
			if in.ID == 0 {
				return s == out.Sum, s
			}

			s = s.with(in.ID)

			return out.Lost || s.Count == out.Sum.Count, s
		},
	}

	if got := porcupine.CheckOperationsTimeout(model, p.ops, checkedIn); got != porcupine.Ok {
		return fmt.Errorf("the history of %s in shard %d is %s, from %+v on: %+v", p.addr, p.shard, got, p.begin, p.ops)
	}

	return nil
}

// public are clients of all processes, each of which does one thing after the
// other, again and again until it knows the outcome.
type public struct {
	*load

	tales []*tale
	ids   atomic.Uint64
	epoch time.Time
	busy  sync.WaitGroup
}

// newPublic makes the processes.
func newPublic(f *fixture, perShard int) *public {
	p := &public{load: &load{t: f.t, f: f}, epoch: time.Now()}
	have := map[segue.ShardID]int{}

	for i := 0; len(p.tales) < perShard*f.shards; i++ {
		addr := segue.Address{Kind: kindName, Key: fmt.Sprintf("p%d", i)}

		shard := segue.ShardOf(addr, uint32(f.shards))
		have[shard]++
		if have[shard] > perShard {
			continue
		}

		x := &tale{addr: addr, shard: shard}
		p.tales = append(p.tales, x)
		p.do(x, 0, deed{p.ids.Add(1)})
	}

	return p
}

// open lets the clients in until the function that it returns is called, which
// waits for all outcomes.
func (p *public) open(ctx context.Context) (closed func()) {
	ctx, cancel := context.WithCancel(ctx)

	for _, x := range p.tales {
		for client := range writers + 1 {
			p.busy.Go(func() {
				for ctx.Err() == nil && !x.lost.Load() {
					d := deed{}
					if client < writers {
						d.ID = p.ids.Add(1)
					}

					p.do(x, client, d)

					select {
					case <-time.After(restsFor):
					case <-ctx.Done():
					}
				}
			})
		}
	}

	return func() {
		cancel()
		p.busy.Wait()
	}
}

// do brings one deed to its end and notes it.
func (p *public) do(x *tale, client int, d deed) {
	op := porcupine.Operation{ClientId: client, Input: d, Call: int64(time.Since(p.epoch))}

	out, known := p.ask(x, d)
	if !known || (out.Lost && d.ID == 0) {
		return
	}

	op.Output, op.Return = out, int64(time.Since(p.epoch))
	if out.Lost {
		op.Return = math.MaxInt64 // it may have had its effect until the end
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	x.ops = append(x.ops, op)
}

// ask repeats a request until its outcome is known.
func (p *public) ask(x *tale, d deed) (out outcome, known bool) {
	message := "content"
	body := []byte(nil)
	id := ""
	if d.ID != 0 {
		message = "write"
		body = fmt.Appendf(nil, `{"id":%d}`, d.ID)
		id = fmt.Sprintf("d%d", d.ID)
	}

	last := ""

	for began := time.Now(); time.Since(began) < within; <-time.After(10 * time.Millisecond) {
		at := p.next()
		a, err := p.call(context.Background(), at, x.addr, message, body, id)

		switch {
		case err != nil:
			last = err.Error()
		case a.status == http.StatusOK:
			var got content
			if err := json.Unmarshal(a.body, &got); err != nil {
				p.t.Error(err)
			}

			for _, id := range got.Written {
				out.Sum = out.Sum.with(id)
			}

			out.Sum.Count = got.Count

			return out, true
		case a.code == segue.ErrProcessLost.Code():
			x.lost.Store(true)

			return outcome{Lost: true}, true
		case again(a.code):
			last = string(a.code)
		default:
			p.t.Errorf("%s: %s %d through %s: %d %s", x.addr, message, d.ID, at.Name, a.status, a.body)

			return out, false
		}
	}

	p.t.Errorf("%s: %s %d was not answered in %v, at last: %s", x.addr, message, d.ID, within, last)

	return out, false
}

// account ends the histories while no client is there. It returns the names of
// the processes that are lost, by shard, and makes them anew.
func (p *public) account() map[segue.ShardID][]string {
	p.t.Helper()

	missing := map[segue.ShardID][]string{}

	for _, x := range p.tales {
		said := x.lost.Load()
		p.do(x, 0, deed{})

		if err := x.check(); err != nil {
			p.t.Error(err)
		}

		lost := x.lost.Load()
		if !lost {
			last, _ := x.ops[len(x.ops)-1].Output.(outcome)
			x.begin = last.Sum
		} else {
			missing[x.shard] = append(missing[x.shard], x.addr.String())
			x.begin = sum{}
		}

		if said && !lost {
			p.t.Errorf("%s was said to be lost and answers", x.addr)
		}

		x.ops = nil
	}

	for _, names := range missing {
		slices.Sort(names)
	}

	return missing
}

// revive makes lost processes anew, as an operator does. Everybody knows before
// that they are gone: who counts as many as before has then heard of the new ones.
func (p *public) revive(ctx context.Context, missing map[segue.ShardID][]string) {
	p.t.Helper()

	left := len(p.tales)
	for _, names := range missing {
		left -= len(names)
	}

	p.f.until(ctx, "what is lost does not count any more", func() error { return p.f.counted(ctx, left) })

	for _, x := range p.tales {
		if x.lost.Load() {
			p.f.until(ctx, x.addr.String()+" is made anew", func() error {
				_, err := p.next().admin.ResetProcess(ctx, x.addr.String())

				return err
			})
			x.lost.Store(false)
		}
	}
}
