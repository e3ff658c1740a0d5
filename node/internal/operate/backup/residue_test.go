package backup_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// Version 1 of a shelf has no place for the owner, nor for the note of each book.
type (
	shelfV2 struct {
		Visits int
		Owner  string
		Books  section.Map[int, bookV2]
	}
	shelfV1 struct {
		Visits int
		Books  section.Map[int, bookV1]
	}
	bookV2 struct{ Title, Note string }
	bookV1 struct{ Title string }

	stock   struct{ Books int }
	summary struct {
		Visits, Notes int
		Owner         string
	}
)

func newShelves() node.Config {
	step := schema.Lens(1, "Add the owner and the notes.", schema.Add("Owner", ""), schema.EachValue("Books", schema.Add("Note", "")))

	return config("2.0.0", node.NewKind(schema.MustDefine[shelfV2]("shelf", 2, step),
		node.On("stock", func(_ *node.Turn, s *shelfV2, m stock) (summary, error) {
			s.Owner = "library"
			for i := range m.Books {
				s.Books.Set(i, bookV2{"title", "note"})
			}

			return summary{}, nil
		}),
		node.Query("get", func(_ *node.Turn, s *shelfV2, _ get) (summary, error) {
			sum := summary{Visits: s.Visits, Owner: s.Owner}
			for _, book := range s.Books.All() {
				if book.Note == "note" {
					sum.Notes++
				}
			}

			return sum, nil
		})))
}

func oldShelves() node.Config {
	return config("1.0.0", node.NewKind(schema.MustDefine[shelfV1]("shelf", 1),
		node.On("deposit", func(_ *node.Turn, s *shelfV1, _ deposit) (view, error) {
			s.Visits++

			return view{}, nil
		})))
}

// After a rollback the older release carries what the newer one had added. That survives a backup,
// and returns with a restore into the newer release or with the next rollout.
func TestResidueIsSaved(t *testing.T) {
	books := map[string]int{"shelf/empty": 0, "shelf/small": 3, "shelf/large": 2000}

	for _, where := range []string{"in memory", "passive"} {
		t.Run(where, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, disk := testcluster.Volatile(seguetest.New(t)), slowDatabase()

				start := func(cfg node.Config) *seguetest.Node {
					if where == "passive" {
						cfg.Durability = node.DurabilitySync
						cfg.Store = disk.Open()
						cfg.PassivateAfter = time.Second
					}

					return c.Start(cfg)
				}
				visit := func(n *seguetest.Node) {
					for address := range books {
						call(t, n, address, deposit{})
					}
				}
				check := func(n *seguetest.Node, visits int) {
					t.Helper()

					for address, count := range books {
						got, err := node.Call[summary](t.Context(), n.Node, address, get{})
						if want := (summary{Visits: visits, Notes: count, Owner: "library"}); err != nil || got != want {
							t.Errorf("%s = %+v, %v, want %+v", address, got, err, want)
						}
					}
				}

				old := start(oldShelves())
				next := start(newShelves())
				c.Rollout("2.0.0")

				for address, count := range books {
					if _, err := node.Call[summary](t.Context(), next.Node, address, stock{count}); err != nil {
						t.Fatal(err)
					}
				}

				c.Undo()
				c.Stop(next)
				visit(old)
				c.Advance(time.Minute)

				file, _ := backUp(t, old)
				c.Stop(old)

				c, disk = testcluster.Volatile(seguetest.New(t)), slowDatabase()
				next = start(newShelves())
				mustRestore(t, next, file)
				check(next, 1)
				c.Stop(next)

				c, disk = testcluster.Volatile(seguetest.New(t)), slowDatabase()
				old = start(oldShelves())
				mustRestore(t, old, file)
				c.Advance(time.Minute)
				visit(old)

				next = start(newShelves())
				c.Rollout("2.0.0")
				check(next, 2)
			})
		})
	}
}
