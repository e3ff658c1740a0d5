package bench

import (
	"bytes"
	"fmt"
	"math/rand/v2"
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
	total   struct{ Sum int64 }
	inspect struct{}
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
		node.Query("get", func(_ *node.Turn, r *record, _ struct{}) (total, error) { return total{r.Sum}, nil }),
		node.WhenLost(node.Empty),
	)...)
}

// addressOf returns the address of the record with the given number.
func addressOf(number int) string { return addressIn(kind, number) }

func addressIn(kind string, number int) string { return fmt.Sprintf("%s/%d", kind, number) }
