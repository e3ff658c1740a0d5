//go:build scenarios || simulation

package sim_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

// A world is one cluster with its clients and its operator, in a bubble.
type world struct {
	plan     *plan
	cookie   string
	root     string // the parent directory of the disks
	level    slog.Level
	began    time.Time
	net      *memnet.Network
	operator *memnet.Host
	servers  []*server
	formed   bool
	history  *history
	lines    lines
	running  sync.WaitGroup // all nodes, including killed ones
	worn     sync.Map       // directories of disks that fail
	still    chan struct{}  // a semaphore for synctest.Wait

	formedAfter time.Duration

	mu         sync.Mutex // guards the fields below
	violations []string
	leaders    map[uint64]string // by term
	walls      map[int]wall
	lastWall   int
	disks      int
	well       []time.Duration // recovery time after each round
}

// A wall blocks some links between machines.
type wall func(w memnet.Way) bool

// latency is the delay between two machines. It is never zero, so that the order of events varies.
const (
	minLatency = 50 * time.Microsecond
	maxLatency = 500 * time.Microsecond
	jitter     = 50 * time.Microsecond // mean additional delay of a message
	hiccups    = 100                   // one message in this many has a much longer delay
	farAway    = 30 * time.Millisecond

	balanceAfter = 10 * time.Second
)

func newWorld(p *plan, root, cookie string) *world {
	w := &world{
		plan: p, root: root, cookie: cookie, still: make(chan struct{}, 1), level: slog.LevelInfo, began: time.Now(), net: memnet.New(),
		leaders: map[uint64]string{}, walls: map[int]wall{},
	}
	w.operator = w.net.Host("10.9.9.9")
	w.history = newHistory(w, p.processes)

	r := rand.New(rand.NewPCG(p.seed, 1))

	for i := range p.old + p.new {
		s := &server{
			w: w, name: fmt.Sprintf("n%d", i+1), host: w.net.Host(fmt.Sprintf("10.0.%d.%d", i/250, i%250+1)), release: oldRelease,
			voter: i < max(p.voters, p.founders), offset: r.Int64N(int64(1000 * time.Hour)), drift: r.Int64N(2*maxDrift+1) - maxDrift,
		}
		if i >= p.old {
			s.release = newRelease
		}

		if p.durable {
			s.dir = w.disk()
		}

		w.servers = append(w.servers, s)
	}

	w.delay(r)
	w.installStores()

	return w
}

// delay gives each link between servers its own latency.
func (w *world) delay(r *rand.Rand) {
	type end struct {
		*server

		to map[netip.Addr]time.Duration
	}

	ends := map[netip.Addr]end{}

	for _, a := range w.servers {
		to := map[netip.Addr]time.Duration{}
		for _, b := range w.servers {
			to[netip.MustParseAddr(b.host.IP())] = minLatency + time.Duration(r.Int64N(int64(maxLatency-minLatency)))
		}

		ends[netip.MustParseAddr(a.host.IP())] = end{a, to}
	}

	w.net.Delay(func(from, to netip.Addr) time.Duration { // never called concurrently
		a, ok := ends[from]
		b, also := ends[to]

		if !ok || !also {
			return 0 // the operator
		}

		late := time.Duration(r.ExpFloat64() * float64(jitter))
		if r.IntN(hiccups) == 0 {
			late *= 20
		}

		return a.to[to] + late + time.Duration(a.lag.Load()+b.lag.Load())
	})
}

// maxDrift is the largest clock drift, in parts per million.
const maxDrift = 1000

// violate records a violation of a guarantee.
func (w *world) violate(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	w.note("", "VIOLATION", "text", text)

	w.mu.Lock()
	defer w.mu.Unlock()

	w.violations = append(w.violations, fmt.Sprintf("after %v: %s", time.Since(w.began), text))
}

func (w *world) violated() bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	return len(w.violations) > 0
}

// note adds a line to the log of the run.
func (w *world) note(node, text string, args ...any) {
	r := slog.NewRecord(time.Now(), slog.LevelInfo, text, 0)
	r.Add(args...)
	w.lines.add(line{at: time.Since(w.began), node: node, record: r})
}

// leads records the leader of a term, and checks that the term has no other.
func (w *world) leads(node string, term uint64) {
	w.mu.Lock()
	before := w.leaders[term]
	w.leaders[term] = node
	w.mu.Unlock()

	if before != "" && before != node {
		w.violate("%s and %s lead in term %d", before, node, term)
	}
}

// build installs a wall and returns a function that removes it.
func (w *world) build(stops wall) (remove func()) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.lastWall++
	id := w.lastWall
	w.walls[id] = stops
	w.cutLocked()

	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()

		delete(w.walls, id)
		w.cutLocked()
	}
}

func (w *world) cutLocked() {
	var walls []wall
	for _, stops := range w.walls {
		walls = append(walls, stops)
	}

	w.net.CutWhere(func(way memnet.Way) bool {
		return slices.ContainsFunc(walls, func(stops wall) bool { return stops(way) })
	})
}

// disk returns the path of a new disk.
func (w *world) disk() string {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.disks++

	return filepath.Join(w.root, fmt.Sprint("disk", w.disks))
}

// image copies a disk's current content, because completed writes survive a crash of the program.
func (w *world) image(dir string) string {
	w.still <- struct{}{}
	defer func() { <-w.still }()

	synctest.Wait() // no write is in progress

	to := w.disk()
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		w.violate("cannot copy a disk: %v", err)
	}

	return to
}

// within waits until ok returns nil and returns how long that took.
func (w *world) within(ctx context.Context, limit time.Duration, ok func(ctx context.Context) error) (time.Duration, error) {
	start := time.Now()

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	var err error

	for {
		last := ok(ctx)
		if last == nil {
			return time.Since(start), nil
		}

		if err == nil || ctx.Err() == nil { // keep the last error that is not the timeout itself
			err = last
		}

		select {
		case <-time.After(250 * time.Millisecond):
		case <-ctx.Done():
			return time.Since(start), err
		}
	}
}

// maxAsked limits the nodes whose tables are compared, which is slow in a large cluster.
const maxAsked = 32

// settled returns nil if all nodes have the same table, in which every shard has a running owner and no pending move.
func (w *world) settled(ctx context.Context) error {
	var first []admin.Owner

	runs := map[string]bool{}

	for _, s := range w.servers {
		r := s.current()
		if r == nil {
			return fmt.Errorf("%s is down", s.name)
		}

		runs[r.Name().String()] = true
	}

	for i, s := range w.servers {
		r := s.current()
		if r == nil {
			return fmt.Errorf("%s is down", s.name)
		}

		if i%(1+len(w.servers)/maxAsked) != 0 {
			continue
		}

		owners, err := r.Admin().Owners(ctx, admin.OwnerFilter{})
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}

		if i == 0 {
			first = owners
		}

		if !reflect.DeepEqual(first, owners) {
			return &disagreement{w.servers[0].name, s.name, first, owners}
		}
	}

	if len(first) == 0 {
		return errors.New("there are no shards yet")
	}

	for i := range first {
		if o := &first[i]; !runs[o.Owner] || o.Session != 0 || (o.Assigned != "" && o.Hold == nil) {
			return fmt.Errorf("shard %d has not settled: %+v", o.Shard, *o)
		}
	}

	return nil
}

// A disagreement is a difference between the tables of two nodes. The diff is expensive, so it is computed on demand.
type disagreement struct {
	a, b      string
	want, got []admin.Owner
}

// Error implements error.
func (d *disagreement) Error() string {
	return fmt.Sprintf("%s and %s disagree (-want +got):\n%s", d.a, d.b, cmp.Diff(d.want, d.got))
}

// end stops all nodes.
func (w *world) end() {
	for _, s := range w.servers {
		s.resume()
		s.kill()
	}

	w.running.Wait()
	time.Sleep(time.Minute) // lets the gossip library's goroutines exit
}
