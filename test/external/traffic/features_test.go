//go:build e2e

package traffic_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// A feature is a button on the page, named by the request that it sends. Each puts items into the cart.
type feature string

const (
	gift     feature = "/cart/gift"     // a route with a handler
	quantity feature = "/cart?amount=3" // a field of a message
	wishlist feature = "/wishes"        // a route with a kind, whose handler calls the cart

	amountOfButton = 3
)

// features are added by one release each, and then removed in the same order.
var features = []feature{gift, quantity, wishlist}

// editOf returns what a generation, from 1, adds or removes.
func editOf(generation int) (f feature, added bool) {
	return features[(generation-1)%len(features)], (generation-1)/len(features)%2 == 0
}

func featuresOf(release string) (have []feature) {
	for generation := 1; generation <= generationOf(release); generation++ {
		if f, added := editOf(generation); added {
			have = append(have, f)
		} else {
			have = have[1:]
		}
	}

	return have
}

func releaseOf(generation int) string { return fmt.Sprint("1.0.", generation) }

func generationOf(release string) int {
	generation, _ := strconv.Atoi(strings.TrimPrefix(release, "1.0."))

	return generation
}

type (
	item    struct{ Name string }
	several struct {
		Name   string
		Amount int64
	}
	wishes struct{ Granted int64 }
)

var (
	wishlists = schema.MustDefine[wishes]("wishlist", 1)
	wish      = node.Declare[none, count](wishlists, "wish")
	addGift   = node.Declare[none, count](carts, "gift")
)

func (s *shop) has(f feature) bool { return slices.Contains(featuresOf(s.release), f) }

// addOptions returns the steps that "segue state freeze --write" has generated for the message "add" up to this release.
func (s *shop) addOptions() (options []node.MessageOption) {
	var steps []schema.Part

	for generation := 1; generation <= generationOf(s.release); generation++ {
		switch f, added := editOf(generation); {
		case f != quantity:
		case added:
			steps = append(steps, schema.Lens(schema.Version(len(steps)+1), "Add Amount.", schema.Add("Amount", int64(0))))
			options = []node.MessageOption{node.MustUnderstand("Amount")}
		default:
			steps = append(steps, schema.Lens(schema.Version(len(steps)+1), "Drop Amount.", schema.Drop("Amount", int64(0))))
			options = []node.MessageOption{node.Changed("Items are added one by one.", "state", "reply")}
		}
	}

	return append(options, node.MessageSteps(steps...))
}

// declareAdd sets s.add, and returns its handler.
func (s *shop) declareAdd() node.KindOption {
	if !s.has(quantity) {
		add := node.Declare[item, count](carts, "add", s.addOptions()...)
		s.add = func(ctx context.Context, key string, _ int64) (count, error) {
			return add.Call(ctx, s.node, key, item{"milk"})
		}

		return add.On(func(t *node.Turn, c *cart, _ item) (count, error) { return fill(t, c, 1) })
	}

	add := node.Declare[several, count](carts, "add", s.addOptions()...)
	s.add = func(ctx context.Context, key string, amount int64) (count, error) {
		return add.Call(ctx, s.node, key, several{"milk", amount})
	}

	return add.On(func(t *node.Turn, c *cart, m several) (count, error) { return fill(t, c, max(m.Amount, 1)) })
}

// kinds returns the kinds of this release, given the cart's options in every release.
func (s *shop) kinds(cartOptions ...node.KindOption) (kinds []node.Kind) {
	if s.has(gift) {
		cartOptions = append(cartOptions, addGift.On(func(t *node.Turn, c *cart, _ none) (count, error) { return fill(t, c, 1) }))
	}

	if s.has(wishlist) {
		kinds = append(kinds, node.NewKind(wishlists, wish.On(func(t *node.Turn, w *wishes, _ none) (count, error) {
			w.Granted++

			return s.add(t.Context(), t.Key(), 0)
		})))
	}

	return append(kinds, node.NewKind(carts, append(cartOptions, s.declareAdd())...))
}

func (s *shop) addFeatureRoutes(routes map[string]route) {
	if s.has(gift) {
		routes["POST "+string(gift)] = func(w http.ResponseWriter, r *http.Request) error {
			return respond(w)(addGift.Call(r.Context(), s.node, sessionOf(r), none{}))
		}
	}

	if s.has(wishlist) {
		routes["POST "+string(wishlist)] = func(w http.ResponseWriter, r *http.Request) error {
			return respond(w)(wish.Call(r.Context(), s.node, sessionOf(r), none{}))
		}
	}
}

// pressButtons uses each feature of a page. It may be missing only if the user has since moved to a release without it.
func (u *user) pressButtons(release string) error {
	for _, f := range featuresOf(release) {
		resp, err := u.send(string(f), string(f), "")
		if resp.Status == http.StatusNotFound {
			page, err := u.get("page", "/", browserHeader()...)
			if err == nil && slices.Contains(featuresOf(page.Header.Get("Release")), f) {
				err = fmt.Errorf("the page offers %s, which is not found", f)
			}

			return err
		}

		if err != nil {
			return err
		}

		amount := int64(1)
		if f == quantity && slices.Contains(featuresOf(resp.Header.Get("Release")), f) {
			amount = amountOfButton
		}

		if err := u.acknowledge(resp.Body, amount); err != nil {
			return err
		}
	}

	return nil
}
