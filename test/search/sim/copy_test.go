//go:build scenarios || simulation

package sim_test

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

const copyName = "copy"

// copied is the state of a process to which a book sends each of its entries.
type copied struct {
	Lines []entry
	Wrong []string // describes messages that were duplicated or out of order
}

// entry is a book's entry with its life and its position, counted from 1.
type entry struct {
	Life uint64
	At   int
	ID   uint32
}

// tellCopy sends an entry from a book to its copy.
func tellCopy(t *node.Turn, m write, life uint64, at int) error {
	if !m.Copy {
		return nil
	}

	return t.Send(copyName+"/"+t.Key(), entry{life, at, m.ID})
}

func copyKind(mirrors int) node.Kind {
	return node.NewKind(schema.MustDefine[copied](copyName, 1), node.Mirrors(mirrors), node.WhenLost(node.Empty),
		node.On("line", func(_ *node.Turn, c *copied, m entry) (struct{}, error) {
			// The entries of each life arrive once and in order. Only a copy that was itself lost may lack earlier
			// entries.
			for _, last := range slices.Backward(c.Lines) {
				if last.Life == m.Life {
					if m.At != last.At+1 {
						c.Wrong = append(c.Wrong, fmt.Sprintf("%v came after %v", m, last))
					}

					break
				}
			}

			c.Lines = append(c.Lines, m)

			return struct{}{}, nil
		}),
		node.Query("read", func(_ *node.Turn, c *copied, _ struct{}) (copied, error) { return *c, nil }),
	)
}

// copies compares the books with their copies, which may lag.
func (h *history) copies(ctx context.Context, run *run) error {
	if !h.w.plan.copies {
		return nil
	}

	_, err := h.w.within(ctx, recovery, func(ctx context.Context) error {
		for _, r := range h.processes {
			if err := h.copy(ctx, run, r); err != nil {
				return err
			}
		}

		return nil
	})

	return err
}

func (h *history) copy(ctx context.Context, run *run, r *record) error {
	addr, err := segue.ParseAddress(r.addr)
	if err != nil {
		return err
	}

	got, err := node.Ask[copied](ctx, run.Node.Node, copyName+"/"+addr.Key, "read", nil)
	if err != nil && !errors.Is(err, segue.ErrNotFound) {
		return fmt.Errorf("the copy of %s: %w", r.addr, err)
	}

	for _, wrong := range got.Wrong {
		h.w.violate("the copy of %s: %s", r.addr, wrong)
	}

	book, err := node.Ask[page](ctx, run.Node.Node, r.addr, "read", nil)
	if errors.Is(err, segue.ErrNotFound) || (err == nil && len(book.Entries) == 0) {
		return nil
	} else if err != nil {
		return fmt.Errorf("%s: %w", r.addr, err)
	}

	last := 0

	for _, l := range got.Lines {
		if l.Life != book.Life {
			continue
		}

		last = l.At
		if l.At > len(book.Entries) { // written since the copy was read, or never
			return fmt.Errorf("the copy of %s has %v, but the book has only %d entries", r.addr, l, len(book.Entries))
		}

		if id := book.Entries[l.At-1]; id != l.ID {
			h.w.violate("the copy of %s has %v, but the book's entry is %d", r.addr, l, id)
		}
	}

	if last < len(book.Entries) {
		return fmt.Errorf("the copy of %s has %d of %d entries", r.addr, last, len(book.Entries))
	}

	return nil
}
