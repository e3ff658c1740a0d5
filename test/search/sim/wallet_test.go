//go:build scenarios || simulation

package sim_test

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// The releases that the orchestrator deploys.
const (
	dollarRelease       = "1.0.0" // schema 1: cannot represent a wallet in euros
	euroRelease         = "1.0.1" // schema 2
	incompatibleRelease = "1.0.2" // changed the type of a field without a new schema version
	failingRelease      = "1.0.3" // schema 3, with a step that fails for half of the wallets
	crashingRelease     = "1.0.4" // is killed during each start
	fixedRelease        = "1.1.0" // schema 3: reads everything that the others wrote
)

const walletName = "wallet"

type (
	walletV1 struct {
		Number  int
		Content content
	}
	walletV2 struct {
		Number  int
		Content content
		Euros   bool
	}
	walletV3 struct {
		Serial  int
		Content content
		Euros   bool
	}
	incompatibleWallet struct {
		Number  []string
		Content content
		Euros   bool
	}
)

// content is the part of a wallet that is the same in all releases.
type content struct {
	Deposits []int
	Index    map[string]int
	Chain    *link
	Blob     []byte
}

type link struct{ Next *link }

// A shape is a state that a handler can build but that exceeds the limits of client input.
type shape string

const (
	plain     shape = ""
	longKey   shape = "300-byte key"
	deepList  shape = "100-node list"
	wideMap   shape = "100,000-entry map"
	largeBlob shape = "20 MB"
)

func (c *content) fill(s shape) {
	switch s {
	case plain:
	case longKey:
		c.Index = map[string]int{strings.Repeat("k", 300): 1}
	case deepList:
		for range 100 {
			c.Chain = &link{c.Chain}
		}
	case wideMap:
		c.Index = map[string]int{}
		for i := range 100_000 {
			c.Index[strconv.Itoa(i)] = i
		}
	case largeBlob:
		c.Blob = slices.Repeat([]byte("0123456789"), 2_000_000)
	}
}

func (c *content) checksum() uint32 {
	sum := crc32.ChecksumIEEE(c.Blob)
	for k, v := range c.Index {
		sum += crc32.ChecksumIEEE([]byte(k)) ^ uint32(v)
	}

	for l := c.Chain; l != nil; l = l.Next {
		sum++
	}

	return sum
}

type (
	openWallet struct {
		Number int
		Euros  bool
		Shape  shape
	}
	deposit struct{ ID int }

	// A statement is the reply to every message. Only Deposits changes after the opening.
	statement struct {
		Fixed    string
		Deposits []int
	}
)

// walletKind returns the kind of a release. Each handler calls onTurn.
func walletKind(release string, mirrors int, onTurn func()) node.Kind {
	euros := schema.Lens(1, "A wallet may be in euros.", schema.Add("Euros", false),
		schema.Convert("Euros", unchanged[bool], func(euros bool) (bool, error) {
			if euros {
				return false, errors.New("the earlier release has no euros")
			}

			return false, nil
		}))

	switch release {
	case dollarRelease, crashingRelease:
		return walletHandlers(schema.MustDefine[walletV1](walletName, 1), mirrors, onTurn,
			func(w *walletV1) (*int, *bool, *content) { return &w.Number, new(bool), &w.Content })
	case euroRelease:
		return walletHandlers(schema.MustDefine[walletV2](walletName, 2, euros), mirrors, onTurn,
			func(w *walletV2) (*int, *bool, *content) { return &w.Number, &w.Euros, &w.Content })
	case incompatibleRelease:
		return walletHandlers(schema.MustDefine[incompatibleWallet](walletName, 2, euros), mirrors, onTurn,
			func(w *incompatibleWallet) (*int, *bool, *content) { return new(int), &w.Euros, &w.Content })
	}

	serial := schema.Lens(2, "Number is renamed to Serial.", schema.Rename("Number", "Serial"),
		schema.Convert("Serial", func(n int) (int, error) {
			if release == failingRelease && n%2 == 1 {
				return 0, errors.New("the step fails for odd numbers")
			}

			return n, nil
		}, unchanged[int]))

	return walletHandlers(schema.MustDefine[walletV3](walletName, 3, euros, serial), mirrors, onTurn,
		func(w *walletV3) (*int, *bool, *content) { return &w.Serial, &w.Euros, &w.Content })
}

func unchanged[T any](v T) (T, error) { return v, nil }

func walletHandlers[S any](state *schema.Kind[S], mirrors int, onTurn func(), fields func(*S) (*int, *bool, *content)) node.Kind {
	describe := func(s *S) statement {
		onTurn()

		number, euros, c := fields(s)

		return statement{fmt.Sprintf("number=%d euros=%v checksum=%x", *number, *euros, c.checksum()), slices.Clone(c.Deposits)}
	}

	return node.NewKind(state, node.Mirrors(mirrors),
		node.On("open", func(_ *node.Turn, s *S, m openWallet) (statement, error) {
			number, euros, c := fields(s)
			*number, *euros = m.Number, m.Euros
			c.fill(m.Shape)

			return describe(s), nil
		}),
		node.On("deposit", func(_ *node.Turn, s *S, m deposit) (statement, error) {
			_, _, c := fields(s)
			c.Deposits = append(c.Deposits, m.ID)

			return describe(s), nil
		}),
	)
}
