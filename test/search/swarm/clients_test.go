//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
)

const (
	callTimeout = 3 * time.Second
	maxDelay    = 2 * time.Second // of timers
)

// clients write to all accounts and registers while the cluster is disturbed.
type clients struct {
	accounts  []string
	registers []*register
	sleepers  []string // accounts that are only used between two steps

	run    func(func(context.Context)) // in the background, until stop
	cancel context.CancelFunc
	group  sync.WaitGroup
	pauses atomic.Int32
	busy   atomic.Int32
}

func (w *world) startClients() {
	c := &w.clients
	c.accounts = []string{"plain/a", "plain/b", "plain/c", "plain/d", "plain/e"}

	if w.Sections {
		c.accounts = []string{"plain/a", "plain/b", "sectioned/c", "sectioned/d", "sectioned/e"}
	}

	ctx := c.begin(w.t.Context())
	w.startAudience(ctx)
	w.startApplication(ctx)

	for i, address := range c.accounts {
		r := rand.New(rand.NewPCG(w.plan.seed, uint64(200+i)))
		c.repeat(ctx, r, i%2 == 0, func(serial int) { w.useAccount(ctx, r, address, fmt.Sprint(address[len(address)-1:], serial)) })
	}

	for i := range 3 {
		if w.Map {
			r, reg := rand.New(rand.NewPCG(w.plan.seed, uint64(300+i))), &register{key: fmt.Sprint("r", i)}
			c.registers = append(c.registers, reg)
			c.repeat(ctx, r, i == 0, func(serial int) { w.useRegister(ctx, r, reg, serial) })
		}
	}
}

// begin returns the context of the clients, which [clients.stop] cancels.
func (c *clients) begin(ctx context.Context) context.Context {
	ctx, c.cancel = context.WithCancel(ctx)
	c.run = func(f func(context.Context)) { c.group.Go(func() { f(ctx) }) }

	return ctx
}

// repeat runs one client. Unless it is hot, it rests long enough for its process to be passivated.
func (c *clients) repeat(ctx context.Context, r *rand.Rand, hot bool, use func(serial int)) {
	rest := 5 * time.Second
	if hot {
		rest = 800 * time.Millisecond
	}

	c.group.Go(func() {
		for serial := 1; ctx.Err() == nil; serial++ {
			c.busy.Add(1)
			if c.pauses.Load() == 0 {
				use(serial)
			}

			c.busy.Add(-1)

			select {
			case <-ctx.Done():
			case <-time.After(upTo(r, rest)):
			}
		}
	})
}

func (c *clients) stop() {
	if c.cancel != nil {
		c.cancel()
		c.group.Wait()
	}
}

// pauseClients returns once no request is outstanding.
func (w *world) pauseClients() (resume func()) {
	w.clients.pauses.Add(1)

	for w.clients.busy.Load() > 0 {
		w.sleep(tickTime)
	}

	return func() { w.clients.pauses.Add(-1) }
}

var errNoNode = errors.New("no node is running")

// through makes a call on any node. A killed node's answer does not count: its goroutines go on.
func (w *world) through(ctx context.Context, call func(context.Context, *node.Node) error) error {
	return w.callAccount(ctx, "", call)
}

// callAccount is through for a call to an account, whose failure the node's status must explain.
func (w *world) callAccount(ctx context.Context, address string, call func(context.Context, *node.Node) error) error {
	runs := *w.running.Load()
	if len(runs) == 0 {
		return errNoNode
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	r := runs[rand.IntN(len(runs))]

	err := call(ctx, r.Node.Node)
	if r.killed.Load() {
		return errKilled
	}

	if err != nil && address != "" && !w.Strict && !errors.Is(err, segue.ErrNotFound) {
		w.doubtHealth(r, address)
	}

	return err
}

func (w *world) useAccount(ctx context.Context, r *rand.Rand, address, id string) {
	m := post{ID: id}

	switch to := pick(r, w.clients.accounts...); {
	case w.Messages && chance(r, 40):
		m.To = to
	case w.Timers && chance(r, 30):
		m.To, m.Delay = to, 1+upTo(r, maxDelay)
	}

	w.post(ctx, address, m, chance(r, 50))

	if chance(r, 40) {
		w.read(ctx, address)
	}
}

// post adds an entry. With a request ID it makes a second attempt after a failure.
func (w *world) post(ctx context.Context, address string, m post, withID bool) error {
	m.Down = w.drawOutage(m)
	w.oracle.posting(address, m)

	attempt := func(ctx context.Context, n *node.Node) (err error) {
		if withID {
			_, err = node.CallOnce[struct{}](ctx, n, m.ID, address, m)
		} else {
			_, err = node.Call[struct{}](ctx, n, address, m)
		}

		return err
	}

	err := errNoNode

	if withID {
		first, hangUp := w.impatient(ctx)
		defer hangUp()

		err = w.callAccount(first, address, attempt)
	}

	if err != nil {
		err = w.callAccount(ctx, address, attempt)
	}

	if err == nil {
		w.oracle.acknowledged(address, m.ID)
	}

	return err
}

func (w *world) read(ctx context.Context, address string) error {
	var s statement

	began := time.Now()

	err := w.callAccount(ctx, address, func(ctx context.Context, n *node.Node) (err error) {
		s, err = node.Call[statement](ctx, n, address, readAll{})

		return err
	})
	if err != nil && !errors.Is(err, segue.ErrNotFound) {
		return fmt.Errorf("read %s of shard %d: %w", address, w.oracle.shard(address), err)
	}

	w.oracle.observe(address, s, began)

	return nil
}

const absent = 0

// A register is a key of the map, with the values that it may have. It has one user at a time.
type register struct {
	key      string
	value    int         // the last acknowledged or read one
	pending  []int       // writes with an unknown outcome, which may take effect at any time
	writes   []time.Time // when writes were acknowledged, oldest first
	replaced []replacedValue
}

type replacedValue struct {
	value int
	until time.Time
}

func (r *register) set(value int) {
	if value != r.value {
		r.replaced = append(r.replaced, replacedValue{r.value, time.Now()})
		r.value = value
	}
}

// written returns the time of the last acknowledged write.
func (r *register) written() time.Time {
	if len(r.writes) == 0 {
		return time.Time{}
	}

	return r.writes[len(r.writes)-1]
}

// restored allows every value that the register has had since a backup began. It forgets the later
// writes, which may have hidden a loss that the backup shows.
func (r *register) restored(began time.Time) {
	r.writes = slices.DeleteFunc(r.writes, func(at time.Time) bool { return !at.Before(began) })

	for _, old := range r.replaced {
		if !old.until.Before(began) {
			r.pending = append(r.pending, old.value)
		}
	}
}

func (w *world) useRegister(ctx context.Context, r *rand.Rand, reg *register, serial int) {
	switch r.IntN(3) {
	case 0:
		w.readRegister(ctx, reg)
	case 1:
		w.writeRegister(ctx, reg, absent)
	default:
		w.writeRegister(ctx, reg, serial)
	}
}

func (w *world) writeRegister(ctx context.Context, reg *register, value int) error {
	err := w.through(ctx, func(ctx context.Context, n *node.Node) error {
		if value == absent {
			return registerMap.Open(n).Delete(ctx, reg.key)
		}

		return registerMap.Open(n).Put(ctx, reg.key, mapValue{value})
	})
	if err != nil {
		reg.pending = append(reg.pending, value)

		return err
	}

	reg.set(value)
	reg.writes = append(reg.writes, time.Now())

	return nil
}

func (w *world) readRegister(ctx context.Context, reg *register) error {
	var value mapValue

	address := "register/" + reg.key

	err := w.through(ctx, func(ctx context.Context, n *node.Node) (err error) {
		value, _, err = registerMap.Open(n).Get(ctx, reg.key)

		return err
	})
	if err != nil {
		return fmt.Errorf("read %s of shard %d: %w", address, w.oracle.shard(address), err)
	}

	if value.Serial != reg.value && !slices.Contains(reg.pending, value.Serial) {
		w.oracle.doubt("stale value", reg.written(), fmt.Sprintf("%s is %d, want %v (%d is absent)", address, value.Serial, reg.value, absent), address)
	}

	reg.set(value.Serial)

	return nil
}
