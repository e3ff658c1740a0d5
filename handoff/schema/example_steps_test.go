package schema_test

import (
	"errors"
	"fmt"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
)

// transfer converts a state as a handoff between two releases does.
func transfer[From, To any](from *schema.Kind[From], to *schema.Kind[To], state From) (To, error) {
	version := min(from.Head(), to.Head())

	b, err := from.Save(&state, version)
	if err != nil {
		return *new(To), err
	}

	converted, err := to.Load(b, version)
	if err != nil {
		return *new(To), err
	}

	return *converted, nil
}

func ExampleMustDefine() {
	type page struct{ Visits int64 }

	pages := schema.MustDefine[page]("page", 1)
	fmt.Println(pages.Name(), pages.Head())
	fmt.Println(transfer(pages, pages, page{Visits: 3}))
	// Output:
	// page 1
	// {3} <nil>
}

func ExampleLens() {
	type pageV1 struct {
		Visits int32
		Hidden bool
	}

	type page struct {
		Views    int64
		Referrer string
	}

	v1 := schema.MustDefine[pageV1]("page", 1)
	v2 := schema.MustDefine[page]("page", 2, schema.Lens(1, "Count views and remember the referrer.",
		schema.Widen[int32, int64]("Visits"),
		schema.Rename("Visits", "Views"),
		schema.Add("Referrer", "unknown"),
		schema.Drop("Hidden", false)))

	fmt.Println(transfer(v1, v2, pageV1{Visits: 3}))
	fmt.Println(transfer(v2, v1, page{Views: 4, Referrer: "search"}))
	// Output:
	// {3 unknown} <nil>
	// {4 false} <nil>
}

func ExampleTyped() {
	type postV1 struct{ Tags string }

	type post struct{ Tags []string }

	v1 := schema.MustDefine[postV1]("post", 1)
	v2 := schema.MustDefine[post]("post", 2, schema.Typed(1, "Keep the tags in a list.",
		func(_ *schema.Ctx, p postV1) (post, error) { return post{strings.Fields(p.Tags)}, nil },
		func(_ *schema.Ctx, p post) (postV1, error) { return postV1{strings.Join(p.Tags, " ")}, nil }))

	up, err := transfer(v1, v2, postV1{"go raft"})
	fmt.Printf("%q %v\n", up.Tags, err)

	down, err := transfer(v2, v1, up)
	fmt.Printf("%q %v\n", down.Tags, err)
	// Output:
	// ["go" "raft"] <nil>
	// "go raft" <nil>
}

// A conversion refuses a value that the older release would misread.
func ExampleConvert() {
	type alarm struct{ Delay int64 } // seconds in version 1, milliseconds in version 2

	v1 := schema.MustDefine[alarm]("alarm", 1)
	v2 := schema.MustDefine[alarm]("alarm", 2, schema.Lens(1, "Count in milliseconds.", schema.Convert("Delay",
		func(s int64) (int64, error) { return s * 1000, nil },
		func(ms int64) (int64, error) {
			if ms%1000 != 0 {
				return 0, schema.ErrDoesNotFit
			}

			return ms / 1000, nil
		})))

	fmt.Println(transfer(v1, v2, alarm{2}))

	_, err := transfer(v2, v1, alarm{2500})
	fmt.Println(errors.Is(err, schema.ErrDoesNotFit))
	// Output:
	// {2000} <nil>
	// true
}

func ExampleEach() {
	type cartV1 struct{ Items []struct{ Name string } }

	type item struct {
		Name     string
		Quantity int32
	}

	type cart struct{ Items []item }

	v1 := schema.MustDefine[cartV1]("cart", 1)
	v2 := schema.MustDefine[cart]("cart", 2, schema.Lens(1, "Items get a quantity.", schema.Each("Items", schema.Add("Quantity", int32(1)))))

	fmt.Println(transfer(v1, v2, cartV1{Items: []struct{ Name string }{{"tea"}, {"milk"}}}))
	// Output: {[{tea 1} {milk 1}]} <nil>
}

func ExampleValidate() {
	type account struct{ Cents int64 }

	errOverdrawn := errors.New("the account is overdrawn")
	lax := schema.MustDefine[account]("account", 1)
	strict := schema.MustDefine[account]("account", 1, schema.Validate(func(a account) error {
		if a.Cents < 0 {
			return errOverdrawn
		}

		return nil
	}))

	_, err := transfer(lax, strict, account{Cents: -1})
	fmt.Println(errors.Is(err, errOverdrawn))
	// Output: true
}

func ExampleAfterLoad() {
	type note struct {
		Text  string
		words []string `msgpack:"-"`
	}

	notes := schema.MustDefine[note]("note", 1, schema.AfterLoad(func(n *note) error {
		n.words = strings.Fields(n.Text)

		return nil
	}))

	n, err := transfer(notes, notes, note{Text: "buy tea"})
	fmt.Println(len(n.words), err)
	// Output: 2 <nil>
}
