package schematest

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

type (
	before struct{ N int64 }
	after  struct{ N int64 }
)

// kind returns a kind with one step, which converts N with the two functions.
func kind(t *testing.T, up, down func(int64) (int64, error), more ...schema.Part) *schema.Kind[after] {
	t.Helper()

	k, err := schema.Define[after]("counter", 2, append(more, schema.Typed(1, "A note.",
		func(_ *schema.Ctx, b before) (after, error) { n, err := up(b.N); return after{n}, err },
		func(_ *schema.Ctx, a after) (before, error) { n, err := down(a.N); return before{n}, err }))...)
	if err != nil {
		t.Fatal(err)
	}

	return k
}

func same(n int64) (int64, error) { return n, nil }

func half(n int64) (int64, error) { return n / 2, nil }

func refuse(int64) (int64, error) { return 0, errors.New("no") }

func decline(int64) (int64, error) { return 0, schema.ErrDoesNotFit }

func TestWidenedAndNarrowedNumbersPass(t *testing.T) {
	type (
		small struct{ N int32 }
		large struct{ N int64 }
	)

	t.Setenv("UPDATE_GOLDEN", "1")

	dir := Dir(t.TempDir())
	Run(t, schema.MustDefine[small]("widened", 1), dir, Sample("three", small{3}))
	Run(t, schema.MustDefine[large]("widened", 2, schema.Lens(1, "A note.", schema.Widen[int32, int64]("N"))), dir, Sample("three", large{3}))

	Run(t, schema.MustDefine[large]("narrowed", 1), dir, Sample("three", large{3}))
	Run(t, schema.MustDefine[small]("narrowed", 2, schema.Lens(1, "A note.", schema.Narrow[int64, int32]("N"))), dir,
		Sample("three", small{3}), Gen(1, rapid.Make[large]()))
}

// Each broken law is found, and named.
func TestLawsFind(t *testing.T) {
	calls := int64(0)
	count := func(int64) (int64, error) { calls++; return calls, nil }
	drop := schema.Lens(1, "A note.", schema.Drop("Old", int64(0)))
	add := schema.Lens(1, "A note.", schema.Add("N", int64(0)), schema.Drop("Old", int64(0)))

	type dropped struct{ Old int64 }

	lens := func(step schema.Part) schema.Schema { return schema.MustDefine[after]("counter", 2, step) }

	tests := []struct {
		name  string
		kind  schema.Schema
		from  schema.Version
		value any
		opts  []Option
		want  string // "" if all laws hold
	}{
		{"nothing", kind(t, same, same), 1, before{5}, nil, ""},
		{"refusal up", kind(t, refuse, same), 1, before{5}, nil, "transform: no"},
		{"refusal down", kind(t, same, refuse), 2, after{5}, nil, "transform: no"},
		{"a declared refusal", kind(t, same, decline), 2, after{5}, nil, ""},
		{"a declared refusal of the way back", kind(t, same, decline), 1, before{5}, nil, "does not fit"},
		{"a declared refusal of stored state", kind(t, decline, same), 1, before{5}, nil, "does not fit"},
		{"a loss", kind(t, half, func(n int64) (int64, error) { return 2 * n, nil }), 1, before{5}, nil, "GetPut 1 -> 2 -> 1: the round trip changed the value: N is 4, want 5"},
		{"a loss that is known", kind(t, half, func(n int64) (int64, error) { return 2 * n, nil }), 1, before{5}, []Option{Loses(1)}, ""},
		{"an edit that is lost", kind(t, same, half), 2, after{5}, nil, "PutGet 1 -> 2 -> 1: the round trip changed the value: N is 1, want 2"},
		{"a loss in each trip", kind(t, same, half), 2, after{5}, []Option{Loses(1)}, "the second round trip 2 -> 1 -> 2 changed more than the first: N is 1, want 2"},
		{"a step that counts", kind(t, count, same), 1, before{5}, nil, "1 -> 2 is not deterministic: N is 5, want 4"},
		{"an invariant", kind(t, same, same, schema.Validate(func(a after) error {
			if a.N == 5 {
				return errors.New("five")
			}

			return nil
		})), 1, before{5}, nil, "validate: five"},
		{"a field of no version", kind(t, same, same), 1, struct{ M int64 }{5}, nil, "unknown field"},
		{"what an op says", lens(drop), 1, struct{ N, Old int64 }{5, 6}, nil, ""},
		{"what ops say", lens(add), 1, dropped{6}, nil, ""},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := newSuite(tt.kind)
			for _, o := range tt.opts {
				o.apply(s)
			}

			err := s.laws(encode(t, tt.value), tt.from)
			if (tt.want == "" && err != nil) || (tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want))) {
				t.Errorf("laws(%v of version %d) = %v, want %q", tt.value, tt.from, err, tt.want)
			}
		})
	}
}

// A scribbler writes into the bytes that it is given.
type scribbler struct{ schema.Schema }

func (s scribbler) Migrate(c *schema.Ctx, b []byte, from, to schema.Version) ([]byte, error) {
	got, err := s.Schema.Migrate(c, b, from, to)
	got, b[len(b)-1] = append([]byte(nil), got...), 7

	return got, err
}

func TestLawsFindChangedInput(t *testing.T) {
	_, err := newSuite(scribbler{kind(t, same, same)}).move(encode(t, before{7}), 1, 2)
	if err != nil {
		t.Errorf("bytes that stay: %v, want nil", err)
	}

	_, err = newSuite(scribbler{kind(t, same, same)}).move(encode(t, before{5}), 1, 2)
	if want := "1 -> 2 modified its input: N is 7, want 5"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("bytes that change: %v, want %q", err, want)
	}
}

// States upgrade through a one-way step but do not downgrade. Versions before a restart are skipped.
func TestLawsKnowExits(t *testing.T) {
	s := newSuite(schema.MustDefine[after]("counter", 3, schema.Restart(1, "A reason."), schema.Was[string](1),
		schema.OneWay(2, "A reason.", func(_ *schema.Ctx, b before) (after, error) { return after(b), nil })))

	if s.oldest != 2 || s.head != 3 || s.leads(3, 2) || !s.leads(2, 3) {
		t.Errorf("versions %d to %d, want 2 to 3, and only up", s.oldest, s.head)
	}

	if err := s.laws(encode(t, before{5}), 2); err != nil {
		t.Errorf("laws(of version 2) = %v, want nil", err)
	}

	if err := s.laws(encode(t, after{5}), 3); err != nil {
		t.Errorf("laws(of version 3) = %v, want nil", err)
	}

	if err := s.checkOneWay(encode(t, before{5}), 2, 3, false); err == nil {
		t.Error("a way that should not be there is not found")
	}
}

func TestOptionsRefuse(t *testing.T) {
	k := kind(t, same, same)

	for want, o := range map[string]Option{
		"sample full: counter":                         Sample("full", 3),
		"the values of version 1 are string":           Gen(1, rapid.String()),
		"this release supports versions 1 to 2, not 3": Gen(3, rapid.Make[after]()),
	} {
		s := newSuite(k)
		o.apply(s)

		if err := errors.Join(s.errs...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error = %v, want %q", err, want)
		}
	}
}

func TestFixtures(t *testing.T) {
	t.Setenv("UPDATE_GOLDEN", "")

	k := kind(t, same, same)
	s := newSuite(k)
	Dir(t.TempDir()).apply(s)
	Sample("five", after{5}).apply(s)

	if _, err := s.fixtures(2); err == nil || !strings.Contains(err.Error(), "no fixtures in "+filepath.Join(s.dir, "counter", "v2")) {
		t.Errorf("without files: %v, want an error that says so", err)
	}

	t.Setenv("UPDATE_GOLDEN", "1")

	for v := schema.Version(1); v <= 2; v++ {
		files, err := s.fixtures(v)
		if err != nil || len(files) != 1 || files[0].name != "five" {
			t.Fatalf("fixtures(%d) = %v, %v, want one that was written", v, files, err)
		}

		if err := s.matchesSample(files[0], v); err != nil {
			t.Errorf("what was written does not stand: %v", err)
		}
	}

	Sample("five", after{6}).apply(s) // the code changed, the file does not

	files, err := s.fixtures(2)
	if err != nil {
		t.Fatal(err)
	}

	if err := s.matchesSample(files[0], 2); err == nil || !strings.Contains(err.Error(), "the fixture differs from the sample with the same name: N is 5, want 6") {
		t.Errorf("another sample: %v, want an error that says so", err)
	}

	t.Setenv("UPDATE_GOLDEN", "")
	Sample("six", after{6}).apply(s)

	if _, err := s.fixtures(2); err == nil || !strings.Contains(err.Error(), "sample six has no fixture") {
		t.Errorf("a sample without a file: %v, want an error that says so", err)
	}

	if _, err := s.fixtures(1); err != nil {
		t.Errorf("a sample that an older version does not have: %v, want nil", err)
	}

	if _, err := os.Stat(filepath.Join(s.dir, "counter", "v2", "six.msgpack")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a fixture was written without UPDATE_GOLDEN: %v", err)
	}
}

func encode(t *testing.T, v any) []byte {
	t.Helper()

	b, err := wire.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}

	return b
}

func TestWindow(t *testing.T) {
	s := newSuite(kind(t, refuse, same))
	Window(2).apply(s)

	if err := errors.Join(append(s.errs, s.laws(encode(t, after{5}), 2))...); err != nil {
		t.Errorf("version 1 is tried although it is not in the window: %v", err)
	}

	Window(3).apply(s)

	if len(s.errs) != 1 {
		t.Errorf("a window above the head gives the errors %v, want one", s.errs)
	}
}

func TestDifference(t *testing.T) {
	type state struct {
		Name string
		Old  int64 `msgpack:",omitempty"`
		Far  string
	}

	encode := func(v any) []byte {
		b, err := wire.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}

		return b
	}
	far := strings.Repeat("x", 300)

	for _, tt := range []struct {
		want, got any
		says      string
	}{
		{state{"Ann", 5, ""}, state{"Bob", 0, ""}, `Name is "Bob", want "Ann"; Old is missing, want 5`},
		{state{"", 0, far}, state{"", 0, far + "y"}, `Far is "xxx`},
		{"a", "b", `it is "b", want "a"`},
	} {
		if got := difference(encode(tt.want), encode(tt.got)); !strings.HasPrefix(got, tt.says) {
			t.Errorf("difference(%v, %v) = %s, want %s", tt.want, tt.got, got, tt.says)
		}
	}
}
