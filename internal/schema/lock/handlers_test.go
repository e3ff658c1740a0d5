package lock_test

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/lock"
)

// handled is a state with the names of its handlers, as node.Schemas returns it.
type handled struct {
	schema.Schema

	names []string
}

func (h handled) Handlers() []string { return h.names }

func TestWarningOfAnAdditionWithARemoval(t *testing.T) {
	t.Parallel()

	type (
		one struct{ A int }
		two struct{ A, B int }
	)

	addB := schema.Lens(1, "Add B.", schema.Add("B", 0))
	state, vote := schema.MustDefine[one]("room", 1), schema.MustDefine[one]("room.vote", 1)
	chat, size := schema.MustDefine[one]("room.chat", 1), schema.MustDefine[one]("room.size.reply", 1)

	// The handler "tick" has no schema, and "room.chat" is a stream.
	release := func(handlers string, more ...schema.Schema) []schema.Schema {
		return append(more, handled{state, strings.Fields(handlers)}, chat)
	}
	first, smaller := release("vote size tick", vote, size), release("vote size", vote, size)
	unlisted := []schema.Schema{state, vote, size, chat}

	type freeze struct {
		number  string
		schemas []schema.Schema
	}

	for name, tt := range map[string]struct {
		freezes []freeze
		want    string
	}{
		"removal":  {[]freeze{{"1", first}, {"2", smaller}}, ""},
		"addition": {[]freeze{{"1", smaller}, {"2", first}}, ""},
		"rename":   {[]freeze{{"1", first}, {"2", release("vote size tock", vote, size)}}, "adds room.tock and removes room.tick,"},
		"removal, then addition": {
			[]freeze{{"1", first}, {"2", smaller}, {"2", release("vote size tock", vote, size)}}, "adds room.tock and removes room.tick,",
		},
		"in two releases":   {[]freeze{{"1", first}, {"2", smaller}, {"3", release("vote size tock", vote, size)}}, ""},
		"restored handler":  {[]freeze{{"1", first}, {"2", smaller}, {"2", release("vote size tick tock", vote, size)}}, ""},
		"unshipped handler": {[]freeze{{"1", first}, {"1", smaller}}, ""},
		"message field": {
			[]freeze{{"1", first}, {"2", release("vote size", schema.MustDefine[two]("room.vote", 2, addB), size)}}, "adds a field to room.vote",
		},
		"state field": {
			[]freeze{{"1", first}, {"2", []schema.Schema{handled{schema.MustDefine[two]("room", 2, addB), []string{"vote"}}, vote}}}, "",
		},
		"stream": {
			[]freeze{{"1", first}, {"2", release("vote size", vote, size, schema.MustDefine[one]("room.news", 1))}}, "adds room.news and",
		},
		"older lock, addition": {[]freeze{{"1", unlisted}, {"2", release("vote size tick new", vote, size, schema.MustDefine[one]("room.new", 1))}}, ""},
		"older lock, removal":  {[]freeze{{"1", unlisted}, {"2", release("vote tick", vote)}}, ""},
		"older lock, both": {
			[]freeze{{"1", unlisted}, {"2", release("vote new", vote, schema.MustDefine[one]("room.new", 1))}}, "adds room.new and removes room.size,",
		},
	} {
		f := &lock.File{}

		for _, step := range tt.freezes {
			next, err := f.Freeze(lock.Release{Number: step.number, Schemas: step.schemas})
			if err == nil {
				f, err = lock.Parse(next.String())
			}

			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}

			if again, err := f.Freeze(lock.Release{Number: step.number, Schemas: step.schemas}); err != nil || again.String() != next.String() {
				t.Errorf("%s: a second freeze of release %s changes the lock: %v", name, step.number, err)
			}
		}

		if got := f.Warning(); (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s: warning is %q, want %q", name, got, tt.want)
		}
	}
}
