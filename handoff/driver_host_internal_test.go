package handoff

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// testHost runs processes whose state is the list of the requests that they
// ran, 8 bytes each. The body of a request is such a number.
type testHost struct {
	driver *Driver
	work   workGroup

	mu      sync.Mutex // guards the fields below
	procs   map[segue.Address][]byte
	tickets Ticket
	waiting map[Ticket]chan Effect
	arrived map[segue.ShardID]protocol.Tally // tallies of the processes activated here
	refuse  map[segue.Address]string
	stall   chan struct{} // if set, blocks activations
	turns   chan struct{} // if set, blocks turns with a named message
	weight  int           // padding of each state, in bytes
}

func newTestHost() *testHost {
	return &testHost{
		procs: map[segue.Address][]byte{}, waiting: map[Ticket]chan Effect{}, arrived: map[segue.ShardID]protocol.Tally{},
		refuse: map[segue.Address]string{},
	}
}

// Do implements [Host].
func (h *testHost) Do(list []Effect, _ *view.View) {
	for i := range list {
		h.do(&list[i])
	}
}

func (h *testHost) do(e *Effect) {
	switch e.Kind {
	case EffectReply, EffectRefuse, EffectRedirect:
		h.mu.Lock()
		if c := h.waiting[e.Ticket]; c != nil {
			c <- *e // buffered, so this does not block
			delete(h.waiting, e.Ticket)
		}
		h.mu.Unlock()
	case EffectRun:
		work := *e
		h.work.start(func() { h.run(&work) })
	case EffectFreeze:
		work := *e
		work.Table = slices.Clone(e.Table)
		h.work.start(func() { h.freeze(&work) })
	case EffectActivate:
		work := *e
		h.work.start(func() { h.activate(&work) })
	case EffectRestore:
		if e.Record.Bytes != nil {
			h.set(e.Process, mustOpen(e.Record).State)
		}
	case EffectDrop:
		h.mu.Lock()
		maps.DeleteFunc(h.procs, func(addr segue.Address, _ []byte) bool {
			return addr == e.Process || (e.Process == (segue.Address{}) && h.shard(addr) == e.Shard && !slices.Contains(e.Names, addr.String()))
		})
		h.mu.Unlock()
	case EffectSend, EffectAbort, EffectCommit, EffectFlipping, EffectLost, EffectEnded, EffectStill, EffectLater,
		EffectOutOfSync, EffectQuarantine, EffectPieces, EffectAnnounce, EffectPack, EffectCheck:
		panic("the driver's own")
	case EffectPiece, EffectMerge:
		panic("this host has no large processes")
	}
}

func (h *testHost) shard(addr segue.Address) segue.ShardID {
	return segue.ShardOf(addr, h.driver.cfg.Shards)
}

func (h *testHost) state(addr segue.Address) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()

	return h.procs[addr]
}

func (h *testHost) set(addr segue.Address, state []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.procs[addr] = state
}

func (h *testHost) run(e *Effect) {
	h.mu.Lock()
	turns := h.turns
	h.mu.Unlock()

	if turns != nil && e.Request != nil && e.Request.Body.Name != "" {
		<-turns
	}

	state := h.state(e.Process)
	res := Ran{Exists: true}

	if e.Request != nil && e.Request.N != 0 {
		state = append(slices.Clone(state), e.Request.Body.Bytes[:8]...)
		h.set(e.Process, state)
	}

	res.Reply.Body.Bytes = binary.BigEndian.AppendUint64(nil, uint64(len(state)/8))

	if e.Seal {
		res.Record = h.seal(e.Process, e.Ver+1, state, nil)
	}

	h.driver.Ran(h.shard(e.Process), e.Process, e.Turn, &res)
}

func (h *testHost) freeze(e *Effect) {
	record := h.seal(e.Process, e.Ver, h.state(e.Process), e.Table)
	h.driver.Frozen(h.shard(e.Process), []Frozen{{Process: e.Process, Turn: e.Turn, Record: record}})
}

func (h *testHost) seal(addr segue.Address, ver uint64, state []byte, table []Entry) Sealed {
	r := Record{Ver: ver, Kind: addr.Kind, Codec: CodecMsgpack, State: state, Residue: make([]byte, h.weight)}

	s, err := r.Seal(table, testMoment().Now)
	if err != nil {
		panic(err)
	}

	return s
}

func (h *testHost) activate(e *Effect) {
	h.mu.Lock()
	why, stall := h.refuse[e.Process], h.stall
	h.mu.Unlock()

	if stall != nil {
		<-stall
	}

	if why == "" {
		h.set(e.Process, mustOpen(e.Record).State)

		h.mu.Lock()
		t := h.arrived[h.shard(e.Process)]
		t.Processes++
		t.Bytes += uint64(len(e.Record.Bytes))
		t.Digest = t.Digest.Add(e.Record.Hash)
		h.arrived[h.shard(e.Process)] = t
		h.mu.Unlock()
	}

	h.driver.Activated(h.shard(e.Process), []Activated{{Process: e.Process, Turn: e.Turn, Exists: why == "", Failed: why}})
}

func mustOpen(s Sealed) Record {
	r, _, err := s.Open(0)
	if err != nil {
		panic(err)
	}

	return r
}

// Load implements [Host].
func (*testHost) Load() Load { return Load{} }

// Manifest implements [Host].
func (*testHost) Manifest() []byte { return []byte("m") }

// Agree implements [Host].
func (*testHost) Agree(_ segue.SessionID, _ Peer, manifest []byte) error {
	if !bytes.Equal(manifest, []byte("m")) {
		return segue.ErrRefused
	}

	return nil
}

// Adapt implements [Host].
func (*testHost) Adapt(Peer, segue.Address, *Body) {}

// ask submits a request to the driver and waits for its outcome.
func (h *testHost) ask(addr segue.Address, r *Request, wait time.Duration) (Effect, bool) {
	c := make(chan Effect, 1)

	h.mu.Lock()
	h.tickets++
	t := h.tickets
	h.waiting[t] = c
	h.mu.Unlock()

	h.driver.Request(h.shard(addr), addr, r, t)

	timer := time.NewTimer(wait)
	defer timer.Stop()

	select {
	case e := <-c:
		return e, true
	case <-timer.C:
		h.mu.Lock()
		delete(h.waiting, t)
		h.mu.Unlock()

		return Effect{}, false
	}
}

func testMoment() Moment { return Moment{Now: time.Now().UnixNano(), Lease: true} }
