package bench

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// kind is the name of the kind whose processes are called and moved.
const kind = "record"

// nonBlocking is the name of the same kind with [node.NonBlocking].
const nonBlocking = "inline"

// record is the state of a process: fields typical of a database row, and a body that pads it to the configured
// size.
type record struct {
	Sum      int64   `msgpack:"sum"`
	Created  int64   `msgpack:"created"`
	Updated  int64   `msgpack:"updated"`
	Owner    int64   `msgpack:"owner"`
	Parent   int64   `msgpack:"parent"`
	Version  int64   `msgpack:"version"`
	Views    int64   `msgpack:"views"`
	Score    int64   `msgpack:"score"`
	Ratio    float64 `msgpack:"ratio"`
	Weight   float64 `msgpack:"weight"`
	Open     bool    `msgpack:"open"`
	Hidden   bool    `msgpack:"hidden"`
	Name     string  `msgpack:"name"`
	Title    string  `msgpack:"title"`
	Mail     string  `msgpack:"mail"`
	City     string  `msgpack:"city"`
	Country  string  `msgpack:"country"`
	Language string  `msgpack:"language"`
	Note     string  `msgpack:"note"`
	Body     []byte  `msgpack:"body"`
}

type (
	fill    struct{ Number, Size int64 }
	add     struct{ By int64 }
	put     struct{ Body []byte }
	digest  struct{ Owner, Body int64 }
	total   struct{ Sum int64 }
	end     struct{}
	hold    struct{ Until string } // blocks the turn until the server at this address closes the connection
	visit   struct{}
	inspect struct{}
	place   struct { // where a turn ran
		PID     int
		Session uint64 // the open handoff session, or 0
	}
)

// newRecord derives a record from number. Its encoding has about size bytes. Records share no memory, as if each
// had arrived over the network.
func newRecord(number int64, size int) record {
	const other = 287 // approximate encoded size without the body

	r := record{
		Created: 1_700_000_000_000 + number, Updated: 1_700_000_000_000 + 2*number, Owner: number, Parent: number / 10, Version: number % 7,
		Views: number % 1_000_003, Score: -number % 101, Ratio: float64(number) / 3, Weight: float64(number) * 1.5, Open: number%2 == 0,
		Name: fmt.Sprintf("record %d", number), Title: strings.Clone("A record like the others"),
		Mail: fmt.Sprintf("owner-%d@example.org", number),
		City: strings.Clone("Springfield"), Country: strings.Clone("Nowhere"), Language: strings.Clone("en"),
		Note: strings.Clone("made to be measured"),
	}

	pattern := rand.New(rand.NewPCG(uint64(number), 0)).Uint64()
	r.Body = bytes.Repeat(fmt.Appendf(nil, "%016x", pattern), size/16+1)[:max(size-other, 0)]

	return r
}

func (r *record) digest() digest {
	return digest{Owner: r.Owner, Body: int64(crc32.ChecksumIEEE(r.Body))}
}

// recordKind is the same in each release: no conversion is measured.
func recordKind(more ...node.KindOption) node.Kind { return recordKindNamed(kind, more...) }

func recordKindNamed(name string, more ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[record](name, 1), append(more,
		node.On("fill", func(_ *node.Turn, r *record, m fill) (struct{}, error) {
			*r = newRecord(m.Number, int(m.Size))

			return struct{}{}, nil
		}),
		node.On("add", func(_ *node.Turn, r *record, m add) (total, error) {
			r.Sum += m.By

			return total{r.Sum}, nil
		}),
		node.On("put", func(_ *node.Turn, r *record, m put) (struct{}, error) {
			r.Body = m.Body

			return struct{}{}, nil
		}),
		node.Query("digest", func(_ *node.Turn, r *record, _ inspect) (digest, error) { return r.digest(), nil }),
		node.On("hold", func(_ *node.Turn, _ *record, m hold) (struct{}, error) { return struct{}{}, awaitHangUp(m.Until) }),
		node.On("visit", func(t *node.Turn, _ *record, _ visit) (place, error) {
			return place{PID: os.Getpid(), Session: uint64(t.Token().Session)}, nil
		}),
		node.Query("get", func(_ *node.Turn, r *record, _ struct{}) (total, error) { return total{r.Sum}, nil }),
		node.WhenLost(node.Empty),
	)...)
}

// addressOf returns the address of the record with the given number.
func addressOf(number int) string { return addressIn(kind, number) }

func addressIn(kind string, number int) string { return fmt.Sprintf("%s/%d", kind, number) }

// awaitHangUp connects to addr and blocks until the server closes the connection.
func awaitHangUp(addr string) error {
	conn, err := net.DialTimeout("tcp", addr, pollTimeout) //nolint:noctx // a turn has no context
	if err != nil {
		return fmt.Errorf("dial: %w", err)
	}
	defer conn.Close()

	if _, err := io.Copy(io.Discard, conn); err != nil {
		return fmt.Errorf("wait: %w", err)
	}

	return nil
}
