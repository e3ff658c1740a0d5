package bench

import (
	"fmt"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// carts is the name of the benchmark's shopping cart kind, whose state has two schema versions. The file
// erlang/cart.erl has the same state and conversion, for the comparison with Erlang.
const carts = "cart"

const cartCurrency = "USD" // the implicit currency of version 1

// Version 1 has prices in cents.
type (
	cartV1 struct {
		Sum        int64             `msgpack:"sum"`
		Created    int64             `msgpack:"created"`
		Customer   string            `msgpack:"customer"`
		Attributes map[string]string `msgpack:"attributes"`
		Lines      []cartLineV1      `msgpack:"lines"`
	}
	cartLineV1 struct {
		SKU      string   `msgpack:"sku"`
		Title    string   `msgpack:"title"`
		Quantity int64    `msgpack:"quantity"`
		Price    int64    `msgpack:"price"`
		Tags     []string `msgpack:"tags"`
	}
)

// Version 2 renames the customer and gives every price a currency.
type (
	cartV2 struct {
		Sum        int64             `msgpack:"sum"`
		Created    int64             `msgpack:"created"`
		Owner      string            `msgpack:"owner"`
		Attributes map[string]string `msgpack:"attributes"`
		Lines      []cartLineV2      `msgpack:"lines"`
	}
	cartLineV2 struct {
		SKU      string   `msgpack:"sku"`
		Title    string   `msgpack:"title"`
		Quantity int64    `msgpack:"quantity"`
		Price    money    `msgpack:"price"`
		Tags     []string `msgpack:"tags"`
	}
	money struct {
		Cents    int64  `msgpack:"cents"`
		Currency string `msgpack:"currency"`
	}
)

func toMoney(cents int64) (money, error) { return money{Cents: cents, Currency: cartCurrency}, nil }

func toCents(m money) (int64, error) {
	if m.Currency != cartCurrency {
		return 0, fmt.Errorf("price in %q: want %s", m.Currency, cartCurrency)
	}

	return m.Cents, nil
}

// A receipt summarizes a cart. Only version 2 can report a currency.
type receipt struct {
	Owner, Currency  string
	Cents            int64
	Attributes, Tags int
}

func (c *cartV1) receipt() receipt {
	r := receipt{Owner: c.Customer, Attributes: len(c.Attributes)}
	for _, l := range c.Lines {
		r.Cents += l.Quantity * l.Price
		r.Tags += len(l.Tags)
	}

	return r
}

func (c *cartV2) receipt() receipt {
	r := receipt{Owner: c.Owner, Currency: cartCurrency, Attributes: len(c.Attributes)}
	for _, l := range c.Lines {
		r.Cents += l.Quantity * l.Price.Cents
		r.Tags += len(l.Tags)

		if l.Price.Currency != cartCurrency {
			r.Currency = l.Price.Currency
		}
	}

	return r
}

// cartLines returns the number of lines of a cart whose encoding has about size bytes.
func cartLines(size int) int {
	const other, line = 270, 84 // bytes of a cart without lines, and of a line

	return max((size-other+line/2)/line, 1)
}

// newCart derives a cart of about size bytes from number. Carts share no memory.
func newCart(number int64, size int) cartV1 {
	const attributes = 8

	c := cartV1{
		Created: 1_700_000_000_000 + number, Customer: fmt.Sprintf("owner-%d@example.org", number),
		Attributes: make(map[string]string, attributes), Lines: make([]cartLineV1, cartLines(size)),
	}

	for i := range int64(attributes) {
		c.Attributes[fmt.Sprintf("attribute-%d", i)] = fmt.Sprintf("value-%d", number+i)
	}

	for i := range c.Lines {
		n := number + int64(i)
		c.Lines[i] = cartLineV1{
			SKU: fmt.Sprintf("sku-%d", 1_000_000+n), Title: fmt.Sprintf("Article number %d", 1000+n%9000), Quantity: 1 + n%5,
			Price: 499 + n%9500, Tags: []string{strings.Clone("in-stock"), fmt.Sprintf("aisle-%d", n%10)},
		}
	}

	return c
}

func cartStep() schema.Part {
	return schema.Lens(1, "The customer becomes the owner, and prices get a currency.",
		schema.Rename("customer", "owner"),
		schema.Each("lines", schema.Convert("price", toMoney, toCents)))
}

// cartKind returns the cart kind as the given release defines it for a workload.
func cartKind(release string, w workload, options []node.KindOption) node.Kind {
	if release == convertingRelease {
		summary := func(c *cartV2) receipt {
			r := c.receipt()
			if w == gatedCarts && r.Currency == cartCurrency {
				r.Currency = "" // as in version 1
			}

			return r
		}

		return cartHandlers(schema.MustDefine[cartV2](carts, 2, cartStep(), schema.Was[cartV1](1)), options,
			summary, func(c *cartV2) *int64 { return &c.Sum }, func(*cartV2, fill) error {
				return fmt.Errorf("release %s cannot fill a cart: fill it before the rollout", release)
			})
	}

	return cartHandlers(schema.MustDefine[cartV1](carts, 1), options,
		(*cartV1).receipt, func(c *cartV1) *int64 { return &c.Sum }, func(c *cartV1, m fill) error {
			*c = newCart(m.Number, int(m.Size))

			return nil
		})
}

// cartHandlers gives both versions the same messages.
func cartHandlers[S any](
	state *schema.Kind[S], options []node.KindOption, summary func(*S) receipt,
	sum func(*S) *int64, create func(*S, fill) error,
) node.Kind {
	return node.NewKind(state, append(options,
		node.On("fill", func(_ *node.Turn, c *S, m fill) (struct{}, error) { return struct{}{}, create(c, m) }),
		node.On("add", func(_ *node.Turn, c *S, m add) (total, error) {
			*sum(c) += m.By

			return total{*sum(c)}, nil
		}),
		node.Query("receipt", func(_ *node.Turn, c *S, _ inspect) (receipt, error) { return summary(c), nil }),
	)...)
}
