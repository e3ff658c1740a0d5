package handoff

import (
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/wire"
)

var errCut = errors.New("cut by the test")

// cutter is a connection that breaks after a number of frames, counted in both directions and across connections.
type cutter struct {
	net.Conn

	budget *budget
	in     splitter
	out    splitter
}

// budget is the number of frames that cutters pass before one breaks.
type budget struct {
	mu   sync.Mutex
	left int // negative after the break
}

func (b *budget) take() bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.left--

	return b.left != -1
}

// splitter finds frame boundaries in a byte stream.
type splitter struct {
	head []byte
	rest int // remaining bytes of the payload
}

// pass returns how many bytes of b may pass, and false if the connection breaks after them.
func (s *splitter) pass(b []byte, allow func() bool) (int, bool) {
	n := 0

	for n < len(b) {
		if s.rest > 0 {
			k := min(s.rest, len(b)-n)
			s.rest -= k
			n += k

			continue
		}

		if len(s.head) == 0 && !allow() {
			return n, false
		}

		k := min(wire.HeaderSize-len(s.head), len(b)-n)
		s.head = append(s.head, b[n:n+k]...)
		n += k

		if len(s.head) == wire.HeaderSize {
			s.rest = int(binary.BigEndian.Uint32(s.head[8:]))
			s.head = s.head[:0]
		}
	}

	return n, true
}

func (c *cutter) Write(b []byte) (int, error) {
	n, ok := c.out.pass(b, c.budget.take)
	if n > 0 {
		if n, err := c.Conn.Write(b[:n]); err != nil {
			return n, err
		}
	}

	if !ok {
		c.Close()

		return n, errCut
	}

	return n, nil
}

func (c *cutter) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)

	n, ok := c.in.pass(b[:n], c.budget.take)
	if !ok {
		c.Close()

		if n == 0 {
			return 0, errCut
		}
	}

	return n, err
}

// docs/internals/failures.md: wherever a stream breaks, nothing is lost, every
// request is answered, and the shards move with the next session.
func TestStreamBreaksAtEveryFrame(t *testing.T) {
	frames, whole := 0, false

	for ; !whole && frames < 300; frames++ {
		synctest.Test(t, func(t *testing.T) {
			c := newTestCluster(t, inMemory(), nil)
			cut := &budget{left: frames}
			c.nodes[nodeA].wrap = func(conn net.Conn) net.Conn { return &cutter{Conn: conn, budget: cut} }

			procs := addresses(5)
			k := newClient(c, 1)
			c.populate(k, procs)
			c.assign(nodeB)

			for range 4 {
				for _, addr := range procs {
					if err := k.write(addr, 5*time.Second); err != nil {
						t.Errorf("cut after %d frames: %v", frames, err)
					}
				}
			}

			c.await("all shards move", time.Minute, func() bool { return c.owned(nodeB) == testShards })
			c.verify([]*client{k}, procs)

			cut.mu.Lock()
			whole = cut.left >= 0
			cut.mu.Unlock()
		})
	}

	t.Logf("sessions of %d frames were cut behind each", frames-1)

	if !whole || frames < 30 {
		t.Errorf("tried a cut after each of %d frames; reached the end of the session: %v", frames, whole)
	}
}

// A frame of another session, shard or process ends the stream and is not
// applied, at either end.
func TestForeignFramesEndTheStream(t *testing.T) {
	procs := addresses(40)
	shard := segue.ShardOf(procs[0], testShards)

	var foreign segue.Address // a process of another shard
	for _, addr := range procs {
		if segue.ShardOf(addr, testShards) != shard {
			foreign = addr
		}
	}

	s := scope{5, []segue.ShardID{shard}, testShards}
	good := Frame{Kind: FrameActive, Session: 5, Shard: shard, Process: procs[0]}

	if err := s.check(&good); err != nil {
		t.Errorf("check(%+v) = %v", good, err)
	}

	for name, change := range map[string]func(f *Frame){
		"session": func(f *Frame) { f.Session++ },
		"shard":   func(f *Frame) { f.Shard = segue.ShardOf(foreign, testShards); f.Process = foreign },
		"process": func(f *Frame) { f.Process = foreign },
		"range":   func(f *Frame) { f.Shard = testShards },
	} {
		f := good
		change(&f)

		if err := s.check(&f); segue.CodeOf(err) != segue.ErrBadRequest.Code() {
			t.Errorf("%s: check = %v, want %v", name, err, segue.ErrBadRequest)
		}
	}
}

// inject inserts a frame after the first write.
type inject struct {
	net.Conn

	once  sync.Once
	frame []byte
}

func (i *inject) Write(b []byte) (int, error) {
	n, err := i.Conn.Write(b)
	i.once.Do(func() {
		if err == nil {
			_, err = i.Conn.Write(i.frame)
		}
	})

	return n, err
}

func TestForeignFlipIsNotApplied(t *testing.T) {
	in(t, nil, func(c *testCluster) {
		procs := addresses(40)
		k := newClient(c, 1)
		c.populate(k, procs)

		record, err := (&Record{Ver: 7, Kind: "donor", Codec: CodecMsgpack, State: make([]byte, 8)}).Seal(nil, 0)
		if err != nil {
			t.Fatal(err)
		}

		ghost := segue.Address{Kind: "donor", Key: "ghost"}
		flip := Frame{Kind: FrameFlip, Session: 1, Shard: segue.ShardOf(ghost, testShards), Process: ghost, Record: record}

		bytes, err := frame.Append(nil, &flip)
		if err != nil {
			t.Fatal(err)
		}

		first := true
		c.nodes[nodeA].wrap = func(conn net.Conn) net.Conn {
			if !first {
				return conn
			}

			first = false

			return &inject{Conn: conn, frame: bytes}
		}

		c.assign(nodeB)
		c.await("all shards move", time.Minute, func() bool { return c.owned(nodeB) == testShards })

		if len(c.reasons) == 0 {
			t.Error("no session was aborted")
		}

		if s := c.nodes[nodeB].state(ghost); s != nil {
			t.Errorf("the target has %x of a foreign session", s)
		}

		c.verify([]*client{k}, procs)
	})
}
