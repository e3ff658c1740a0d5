package node_test

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

// A rounded has a marshaler that drops the last digit.
type rounded struct{ n byte }

func (r *rounded) MarshalBinary() ([]byte, error) { return []byte{r.n / 10}, nil }
func (r *rounded) UnmarshalBinary(b []byte) error { r.n = b[0] * 10; return nil }
func (r *rounded) Equal(o *rounded) bool          { return r.n == o.n }

// A specimen can take every form that does not survive its encoding.
type specimen struct {
	N       int
	A, B    *string
	Rows    []map[string]int
	Sparse  map[string]int `msgpack:",omitempty"`
	List    []int          `msgpack:",omitempty"`
	Tail    []int
	Words   [2][]string
	At      time.Time
	Any     any
	Next    *specimen
	Note    *brittle
	Rounded *rounded
	Links   map[url.URL]bool
}

type specimens struct {
	Root    specimen
	Entries section.Map[int, specimen]
}

var specimenEdits = map[string]struct {
	edit    func(*specimen)
	refusal string // "" if the edit is harmless
	copied  bool   // a container makes the edit harmless, since it copies its entries
}{
	"harmless": {edit: func(s *specimen) {
		s.A, s.B = new("a"), new("a")
		s.Rows, s.Sparse = []map[string]int{{}, {}, nil, nil}, map[string]int{"a": 1}
		s.Tail = []int{1, 2}
		s.Words[0] = []string{"a"}
		s.Words[1] = s.Words[0]
		s.List, s.At = s.Tail[:0], time.Now()
		s.Any, s.Rounded = map[string]any{"a": []any{1, "b"}}, &rounded{20}
	}},
	"shared pointer":  {func(s *specimen) { s.A = new("a"); s.B = s.A }, "shared with field A", true},
	"shared map":      {func(s *specimen) { m := map[string]int{}; s.Rows = append(s.Rows, m, m) }, "shared with field Rows", true},
	"lossy marshaler": {func(s *specimen) { s.Rounded = &rounded{21} }, "would change its value", true},
	"empty map":       {func(s *specimen) { s.Sparse = map[string]int{} }, "would become nil", false},
	"failing decoder": {func(s *specimen) { s.Note = &brittle{fault: "decode"} }, "cannot decode", false},
	"failing encoder": {func(s *specimen) { s.Note = &brittle{fault: "encode"} }, "cannot encode", false},
	"undeclared type": {func(s *specimen) { s.Any = rounded{} }, "is not a variant", false},
	"cycle":           {func(s *specimen) { s.Next = &specimen{}; s.Next.Next = s.Next }, "contains itself", false},
	"lost key":        {func(s *specimen) { s.Links = map[url.URL]bool{{User: url.User("a")}: true} }, "no longer be found", false},
	"invariant":       {func(s *specimen) { s.N = -100 }, "negative count", false},
}

func (s *specimen) change(name string) int {
	if e := specimenEdits[name]; e.edit != nil {
		e.edit(s)
	}

	s.N++

	return s.N
}

func validSpecimen(s specimen) error {
	if s.N < 0 {
		return errors.New("negative count")
	}

	return nil
}

func specimenKinds() []node.Kind {
	valid := schema.Validate(func(s specimens) error {
		entry, _ := s.Entries.Get(0)

		return errors.Join(validSpecimen(s.Root), validSpecimen(entry))
	})
	change := node.On("change", func(_ *node.Turn, s *specimen, m text) (int, error) { return s.change(m.Text), nil })
	hook := schema.AfterLoad(func(*specimen) error { return nil })

	return []node.Kind{
		node.NewKind(schema.MustDefine[specimen]("whole", 1, schema.Validate(validSpecimen)), change),
		node.NewKind(schema.MustDefine[specimen]("hooked", 1, schema.Validate(validSpecimen), hook), change),
		node.NewKind(schema.MustDefine[specimens]("root", 1, valid),
			node.On("change", func(_ *node.Turn, s *specimens, m text) (int, error) { return s.Root.change(m.Text), nil })),
		node.NewKind(schema.MustDefine[specimens]("entry", 1, valid),
			node.On("change", func(_ *node.Turn, s *specimens, m text) (n int, _ error) {
				s.Entries.Update(0, func(e *specimen) { n = e.change(m.Text) })

				return n, nil
			})),
	}
}

func TestStateThatWouldNotComeBackIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)
		cfg := node.Config{Name: "a", DataDir: t.TempDir(), Checkpoint: true, Shards: 1, Kinds: specimenKinds()}
		n, want := c.Start(cfg), map[string]int{}

		for _, kind := range []string{"whole", "hooked", "root", "entry"} {
			for name, e := range specimenEdits {
				process := kind + "/" + strings.ReplaceAll(name, " ", "-")
				mustCall[int](t, n, process, text{})

				_, err := node.Call[int](t.Context(), n.Node, process, text{name})
				if e.refusal == "" || (e.copied && kind == "entry") {
					want[process]++

					if err != nil {
						t.Errorf("%s: %v", process, err)
					}
				} else if err == nil || lacks(err.Error(), []string{"had no effect", e.refusal}) {
					t.Errorf("%s: %v, want a refusal with %q", process, err, e.refusal)
				}

				want[process] += 3
				mustCall[int](t, n, process, text{})
			}
		}

		c.MustStop(n)
		n = c.Start(cfg)

		for process, count := range want {
			if got := mustCall[int](t, n, process, text{}); got != count {
				t.Errorf("%s has had %d writes, want %d", process, got, count)
			}
		}
	})
}

func TestStateCheckRunsAfterLoad(t *testing.T) {
	t.Parallel()

	type pair struct {
		A, B  *int
		valid bool `msgpack:"-"`
	}

	state := schema.MustDefine[pair]("pair", 1,
		schema.AfterLoad(func(p *pair) error {
			p.B, p.valid = p.A, true
			if *p.A == 13 {
				return errors.New("bad luck")
			}

			return nil
		}),
		schema.Validate(func(p pair) error {
			if !p.valid {
				return errors.New("the hook has not run")
			}

			return nil
		}))

	synctest.Test(t, func(t *testing.T) {
		n := newNodes(t, node.Config{Kinds: []node.Kind{node.NewKind(state, node.On("set", func(_ *node.Turn, p *pair, m int) (int, error) {
			p.A = &m
			p.B = p.A

			return m, nil
		}))}}).Node(0)

		mustCall[int](t, n, "pair/1", 1)

		_, err := node.Call[int](t.Context(), n.Node, "pair/1", 13)
		says(t, err, "had no effect", "bad luck")
		mustCall[int](t, n, "pair/1", 2)
	})
}

// The encoding of a state does not show that a failed turn has made an empty map, and an initial state need not be valid.
func TestStateCheckAfterAnError(t *testing.T) {
	t.Parallel()

	errAbsent := errors.New("no such specimen")
	kind := node.NewKind(schema.MustDefine[specimen]("whole", 1, schema.Validate(validSpecimen)),
		node.Init(func(string) specimen { return specimen{N: -1} }), node.Errors(segue.DeclareError("absent", 404, errAbsent)),
		node.On("change", func(_ *node.Turn, s *specimen, m text) (int, error) {
			switch m.Text {
			case "decline":
				return 0, errAbsent
			case "fail":
				s.Sparse = map[string]int{}

				return 0, errors.New("failed")
			}

			return s.change(m.Text), nil
		}),
		node.Query("count", func(_ *node.Turn, s *specimen, _ struct{}) (int, error) { return s.N, nil }))

	synctest.Test(t, func(t *testing.T) {
		n := newNodes(t, node.Config{Kinds: []node.Kind{kind}}).Node(0)

		_, err := node.Call[int](t.Context(), n.Node, "whole/1", text{"decline"})
		fails(t, err, errAbsent)

		_, err = node.Ask[int](t.Context(), n.Node, "whole/1", "count", nil)
		fails(t, err, segue.ErrNotFound)
		mustCall[int](t, n, "whole/1", text{})

		_, err = node.Call[int](t.Context(), n.Node, "whole/1", text{"fail"})
		fails(t, err, segue.ErrHandler)
		mustCall[int](t, n, "whole/1", text{})
	})
}

// A fickle has a decoder that fails once when its switch in fickleFaults is turned on.
type fickle struct{ switchID byte }

var fickleFaults [256]atomic.Bool

func (f *fickle) MarshalBinary() ([]byte, error) { return []byte{f.switchID}, nil }

func (f *fickle) UnmarshalBinary(b []byte) error {
	f.switchID = b[0]
	if fickleFaults[f.switchID].Swap(false) {
		return errors.New("the decoder is out of order")
	}

	return nil
}

type (
	folder struct {
		Writes int64
		Seal   fickle
		Pages  section.Map[uint64, page]
	}
	labeledFolder struct {
		Writes int64
		Seal   fickle
		Pages  section.Map[uint64, page]
		Label  string
	}
	folderParts struct {
		writes *int64
		seal   *fickle
		pages  *section.Map[uint64, page]
		label  *string
	}
)

func folderKind[S any](state *schema.Kind[S], id byte, mirrors int, parks bool, parts func(*S) folderParts) node.Kind {
	return node.NewKind(state, node.Mirrors(mirrors),
		node.On("fill", func(t *node.Turn, s *S, m fill) (struct{}, error) {
			f := parts(s)
			f.seal.switchID, *f.label = id, "kept"

			for i := range m.N {
				f.pages.Set(i, page{Text: make([]byte, m.Size)})
			}

			return struct{}{}, t.After("later", time.Minute, jot{})
		}),
		node.On("write", func(_ *node.Turn, s *S, m jot) (int64, error) {
			f := parts(s)
			*f.writes++
			f.pages.Update(m.Page, func(p *page) { p.Writes++ })

			return *f.writes, nil
		}),
		node.On("tear", func(_ *node.Turn, s *S, m tear) (struct{}, error) {
			f := parts(s)
			*f.writes += 100
			f.pages.Delete(m.Page)
			f.pages.Set(1<<40, page{Writes: 100})

			if m.Page%3 == 0 {
				*f.pages = section.Map[uint64, page]{}
			}

			fickleFaults[id].Store(parks)

			return struct{}{}, errors.New("it is torn")
		}),
		node.Query("contents", func(_ *node.Turn, s *S, _ struct{}) (string, error) {
			f, all := parts(s), int64(0)
			for _, p := range f.pages.All() {
				all += p.Writes
			}

			return fmt.Sprint(*f.writes, all, f.pages.Len(), " ", *f.label), nil
		}))
}

// Turns are undone before, during and after the moves between two schema versions. If the snapshot does not decode, the process is
// parked until it does. It keeps its entries, its timer and the field that only the other release knows.
func TestUndoKeepsTheWholeProcess(t *testing.T) {
	t.Parallel()

	for id, tt := range []struct {
		pages   uint64
		mirrors int
		parks   bool
	}{{400, 0, false}, {3, 0, true}, {3, 1, true}, {400, 0, true}, {400, 1, true}} {
		t.Run(fmt.Sprintf("%+v", tt), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { undoInFolder(t, byte(id+1), tt.pages, tt.mirrors, tt.parks) })
		})
	}
}

func undoInFolder(t *testing.T, id byte, pages uint64, mirrors int, parks bool) {
	t.Helper()

	const process = "folder/1"

	v1 := folderKind(schema.MustDefine[folder]("folder", 1), id, mirrors, parks,
		func(f *folder) folderParts { return folderParts{&f.Writes, &f.Seal, &f.Pages, new(string)} })
	v2 := folderKind(schema.MustDefine[labeledFolder]("folder", 2, schema.Lens(1, "Folders have a label.", schema.Add("Label", ""))), id, mirrors, parks,
		func(f *labeledFolder) folderParts { return folderParts{&f.Writes, &f.Seal, &f.Pages, &f.Label} })

	older, newer := node.Config{Shards: 1, Kinds: []node.Kind{v1}}, node.Config{Release: "2.0.0", Kinds: []node.Kind{v2}}
	c := newNodes(t, older, newer, older, newer)
	n, writes := c.Node(0), uint64(0)

	round := func() {
		t.Helper()

		_, err := node.Call[struct{}](t.Context(), n.Node, process, tear{Page: writes % pages})
		if errors.Is(err, segue.ErrHandler) == parks || errors.Is(err, segue.ErrPoisoned) != parks {
			t.Fatalf("a turn that fails = %v", err)
		}

		writes++
		mustCall[int64](t, n, process, jot{Page: writes * 31 % pages})
	}
	move := func(to string) {
		t.Helper()

		operator := n.Admin()
		r := c.begin(operator, admin.StartRequest{To: to})

		for range 20 {
			round()
		}

		c.awaitPhase(operator, r, admin.Completed)
		round()
	}

	c.rollOut(n, "2.0.0")
	mustCall[struct{}](t, n, process, fill{N: pages, Size: 4096})
	round()
	move("1.0.0")
	move("2.0.0")
	c.Advance(time.Minute) // the timer writes once

	got, err := node.Ask[string](t.Context(), n.Node, process, "contents", nil)
	if want := fmt.Sprint(writes+1, writes+1, pages, " kept"); err != nil || got != want {
		t.Errorf("the folder has %q, %v; want %q", got, err, want)
	}
}
