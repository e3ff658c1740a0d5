package bench

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

const (
	floorProto = "segue-bench-floor/1"
	floorBatch = 1000    // maximum number of records in a batch
	floorBytes = 8 << 20 // approximate maximum size of a batch
	rawBlock   = 1 << 20 // bytes per write when no codec is used
)

// Payload types. A transfer starts with one of these bytes, followed by the number of states.
const (
	floorRecords = 'r'
	floorLarge   = 'l' // states of largeSize, without a codec
)

// floors measures the floor, a lower bound on the cost of a move, for the small and the large states. This program
// sends the states over TLS to a child process, which keeps them in memory. Like the target of a rollout, the
// child is new and must first obtain that memory. There is no freezing, consensus or concurrent traffic.
func (b *bench) floors(ctx context.Context) (err error) {
	if b.selected(PartUnchanged, PartUnchangedPause) {
		err = b.smallFloor(ctx)
	}

	if err == nil && b.selected(PartLarge) {
		err = b.largeFloor(ctx)
	}

	return err
}

func (b *bench) smallFloor(ctx context.Context) (err error) {
	b.note("  plain transfer: encode, send, decode")

	records := make([]cartV1, b.Processes)
	sum := uint64(0)

	for i := range records {
		records[i] = newCart(int64(i), b.Size)
		sum += uint64(records[i].Created)
	}

	b.floorSmallCost, err = b.floor(ctx, floorRecords, len(records), sum, func(w io.Writer) error {
		return sendRecords(w, records, min(floorBatch, max(floorBytes/b.Size, 1)))
	})
	if err != nil {
		return err
	}

	b.addSpent("machine.floor", b.floorSmallCost)

	return nil
}

func (b *bench) largeFloor(ctx context.Context) (err error) {
	b.floorLargeCost, err = b.floor(ctx, floorLarge, b.Large, uint64(b.Large*largeSize), func(w io.Writer) error {
		return sendLarge(w, b.Large)
	})
	if err != nil {
		return err
	}

	n, of := uint64(b.Large), fmt.Sprintf("states of %d MiB over TLS, without a codec", largeSize/mebibyte)
	b.report.add("machine.floor.large.wall", seconds, b.floorLargeCost.wall.Seconds(), n, of)
	b.report.add("machine.floor.large.cpu", seconds, b.floorLargeCost.cpu.Seconds(), n, of)

	return nil
}

// floor measures the wall time, and the CPU time of both sides, of sending n states to a child process. The child
// must acknowledge them with the checksum sum.
func (b *bench) floor(ctx context.Context, what byte, n int, sum uint64, send func(w io.Writer) error) (s spent, err error) {
	err = b.inGroup(ctx, func(ctx context.Context, g *group) error {
		p, err := g.launch(ctx, "floor", b.cookie)
		if err != nil {
			return err
		}

		conn, err := b.dialFloor(ctx, p)
		if err != nil {
			return err
		}
		defer conn.Close()

		before, err := p.resourceUsage(ctx, collect)
		if err != nil {
			return err
		}

		s, err = spend(func() error {
			head := binary.BigEndian.AppendUint64([]byte{what}, uint64(n))
			if _, err := conn.Write(head); err != nil {
				return fmt.Errorf("send: %w", err)
			}

			if err := send(conn); err != nil {
				return err
			}

			var answer [8]byte
			if _, err := io.ReadFull(conn, answer[:]); err != nil {
				return fmt.Errorf("wait for the acknowledgement: %w", err)
			}

			if got := binary.BigEndian.Uint64(answer[:]); got != sum {
				return fmt.Errorf("the received data differs from what was sent: %d, not %d", got, sum)
			}

			return nil
		})
		if err != nil {
			return err
		}

		after, err := p.resourceUsage(ctx, "")
		s.cpu += after.CPU - before.CPU

		return err
	})

	return s, err
}

// dialFloor connects to the receiving process with the nodes' TLS settings.
func (b *bench) dialFloor(ctx context.Context, p *process) (net.Conn, error) {
	id, err := newIdentity(b.cookie)
	if err != nil {
		return nil, err
	}

	peer, err := segue.ParseNodeID(p.name)
	if err != nil {
		return nil, err
	}

	d := tls.Dialer{Config: id.Client(peer, floorProto)}

	conn, err := d.DialContext(ctx, "tcp", p.addrs.Data)
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}

	if err := conn.SetDeadline(time.Now().Add(pairTimeout)); err != nil {
		return nil, errors.Join(fmt.Errorf("set a deadline: %w", err), conn.Close())
	}

	return conn, nil
}

func sendRecords(w io.Writer, records []cartV1, batch int) error {
	var p plainEncoder

	for part := range slices.Chunk(records, batch) {
		body, err := p.encode(part)
		if err != nil {
			return err
		}

		if _, err := w.Write(body); err != nil {
			return fmt.Errorf("send: %w", err)
		}
	}

	return nil
}

func sendLarge(w io.Writer, n int) error {
	block := make([]byte, rawBlock)

	for range n * largeSize / rawBlock {
		if _, err := w.Write(block); err != nil {
			return fmt.Errorf("send: %w", err)
		}
	}

	return nil
}

// RunFloor is the receiving child process of [bench.floors]. It writes its address to out, receives one transfer,
// and returns when standard input closes. The only argument is the path of the cookie file.
func RunFloor(ctx context.Context, args []string, out io.Writer) error {
	if len(args) != 1 {
		return errors.New("missing cookie")
	}

	id, err := newIdentity(args[0])
	if err != nil {
		return err
	}

	var lc net.ListenConfig

	ln, err := lc.Listen(ctx, "tcp", anyPort)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}

	ctx, cancel, err := serveParent(ctx, out, &started{Name: id.Node().String(), Addrs: admin.Addrs{Data: ln.Addr().String()}})
	if err != nil {
		return errors.Join(err, ln.Close())
	}
	defer cancel()

	context.AfterFunc(ctx, func() { _ = ln.Close() })

	conn, err := tls.NewListener(ln, id.Server(floorProto)).Accept()
	if err != nil {
		return fmt.Errorf("accept: %w", err)
	}
	defer conn.Close()

	kept, sum, err := receiveStates(conn)
	if err != nil {
		return err
	}

	if _, err := conn.Write(binary.BigEndian.AppendUint64(nil, sum)); err != nil {
		return fmt.Errorf("answer: %w", err)
	}

	<-ctx.Done()
	runtime.KeepAlive(kept)

	return nil
}

// receiveStates reads one transfer, and returns the states and their checksum.
func receiveStates(r io.Reader) (kept any, sum uint64, err error) {
	var head [9]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, 0, fmt.Errorf("receive: %w", err)
	}

	n := binary.BigEndian.Uint64(head[1:])

	if head[0] == floorLarge {
		var states [][]byte

		for range n {
			state := make([]byte, largeSize)
			if _, err := io.ReadFull(r, state); err != nil {
				return nil, 0, fmt.Errorf("receive: %w", err)
			}

			states = append(states, state)
			sum += largeSize
		}

		return states, sum, nil
	}

	records, p := map[int64]*cartV1{}, newPlainDecoder(bufio.NewReaderSize(r, rawBlock))

	for range n {
		state, err := p.decode()
		if err != nil {
			return nil, 0, err
		}

		records[state.Created] = state
		sum += uint64(state.Created)
	}

	return records, sum, nil
}
