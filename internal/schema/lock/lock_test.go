package lock_test

import (
	"crypto/sha256"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/lock"
)

type (
	line struct {
		Text  string
		Count int32
	}
	orderV1 struct {
		Name  string
		Lines []line
		Seats [2]string
	}
	orderV2 struct {
		Title string `msgpack:"the title,omitempty"`
		Lines []line
		Seats [2]string
	}
	orderV3 struct{ Total int64 }
)

// order defines the kind with its first step and any later ones. It declares the type of version 1, because no op
// records that Name lacked omitempty.
func order[T any](head schema.Version, more ...schema.Part) schema.Schema {
	return schema.MustDefine[T]("order", head, append(more, schema.Was[orderV1](1),
		schema.Lens(1, "It has a \"title\".\nNot a name.", schema.Rename("Name", "the title"), schema.Convert("the title", same, same)))...)
}

func same(s string) (string, error) { return s, nil }

func sum(_ *schema.Ctx, o orderV2) (orderV3, error) { return orderV3{int64(len(o.Lines))}, nil }

// releases lists four releases of one service, each with all its schemas.
func releases() []lock.Release {
	note := schema.MustDefine[string]("order.note", 1)

	return []lock.Release{
		{Number: "1.0.0", Schemas: []schema.Schema{schema.MustDefine[orderV1]("order", 1), note}},
		{Number: "1.0.1", Schemas: []schema.Schema{note, order[orderV2](2)}},
		{Number: "2.0.0", Schemas: []schema.Schema{order[orderV3](3, schema.OneWay(2, "Lines are gone.", sum))}},
		{Number: "3.0.0", Schemas: []schema.Schema{
			schema.MustDefine[orderV3]("order", 4, schema.Restart(3, "All is new."), schema.Was[orderV3](3)),
			schema.MustDefine[[]string]("order.note", 2, schema.Typed(1, "Many.",
				func(_ *schema.Ctx, s string) ([]string, error) { return []string{s}, nil },
				func(_ *schema.Ctx, s []string) (string, error) { return strings.Join(s, " "), nil })),
		}},
	}
}

// freeze freezes releases in their order and returns the lock of each.
func freeze(t *testing.T, releases ...lock.Release) []*lock.File {
	t.Helper()

	files, f := make([]*lock.File, len(releases)), &lock.File{}

	for i, r := range releases {
		next, err := f.Freeze(r)
		if err != nil {
			t.Fatalf("Freeze(%s) = %v", r.Number, err)
		}

		files[i], f = next, next
	}

	return files
}

func TestTextIsReadBack(t *testing.T) {
	for i, f := range freeze(t, releases()...) {
		got, err := lock.Parse(strings.ReplaceAll(f.String(), "\n", "\r\n")) // some checkouts have CRLF line endings
		if err != nil {
			t.Fatalf("lock %d: Parse() = %v, of\n%s", i, err, f)
		}

		if diff := cmp.Diff(f.String(), got.String()); diff != "" {
			t.Errorf("lock %d is read as another (-want +got):\n%s", i, diff)
		}

		if diff := cmp.Diff(f.Manifests(), got.Manifests()); diff != "" {
			t.Errorf("lock %d has other manifests once it is read (-want +got):\n%s", i, diff)
		}
	}
}

// A lock yields the same manifests and plans as the program.
func TestPlansAreThoseOfThePrograms(t *testing.T) {
	all := releases()
	files := freeze(t, all...)

	for i, old := range all {
		for j, next := range all {
			a, b := registry(t, old), registry(t, next)

			if diff := cmp.Diff(a.Manifests(), files[i].Manifests()); diff != "" {
				t.Fatalf("manifests of %s (-program +lock):\n%s", old.Number, diff)
			}

			got := lock.Plans(files[i], files[j])
			for k, want := range a.Compare(b.Manifests()) {
				if want.Converter == schema.Peer { // a program does not know its peer's steps, but a lock does
					want.Up, want.Down = got[k].Up, got[k].Down
				}

				if diff := cmp.Diff(want, got[k]); diff != "" {
					t.Errorf("plan from %s to %s (-programs +locks):\n%s", old.Number, next.Number, diff)
				}
			}
		}
	}
}

func registry(t *testing.T, r lock.Release) *schema.Registry {
	t.Helper()

	reg, err := schema.NewRegistry(r.Schemas...)
	if err != nil {
		t.Fatal(err)
	}

	return reg
}

// Any change to a type without a new version is reported with the missing op. Changes that do not affect the
// encoding are allowed.
func TestUndeclaredChanges(t *testing.T) {
	frozen := freeze(t, releases()[0])[0]

	type (
		added struct {
			orderV1

			Paid bool
		}
		removed struct {
			Name  string
			Lines []line
		}
		renamed struct {
			Title string
			Lines []line
			Seats [2]string
		}
		retyped struct {
			Name  []byte
			Lines []line
			Seats [2]string
		}
		retagged struct {
			Name  string `msgpack:"name"`
			Lines []line
			Seats [2]string
		}
		emptied struct {
			Name  string `msgpack:",omitempty"`
			Lines []line
			Seats [2]string
		}
		inside struct {
			Name  string
			Lines []struct{ Text string }
			Seats [2]string
		}
		resized struct {
			Name  string
			Lines []line
			Seats [3]string
		}
		reordered struct {
			Seats [2]string
			Name  string
			Lines []line
			Cache func() `msgpack:"-"`
		}
	)

	for _, tt := range []struct {
		name string
		kind schema.Schema
		want string // "" if nothing changed on the wire
	}{
		{"a field more", schema.MustDefine[added]("order", 1), `schema.Add("Paid", false)`},
		{"a field less", schema.MustDefine[removed]("order", 1), `schema.Drop("Seats", `},
		{"another name", schema.MustDefine[renamed]("order", 1), `schema.Rename("Name", "Title")`},
		{"another type", schema.MustDefine[retyped]("order", 1), `schema.Convert("Name", `},
		{"another tag", schema.MustDefine[retagged]("order", 1), `schema.Rename("Name", "name")`},
		{"omitempty", schema.MustDefine[emptied]("order", 1), "changed its omitempty"},
		{"a field less inside", schema.MustDefine[inside]("order", 1), `wrap the op in schema.Each("Lines", ...)`},
		{"a longer array", schema.MustDefine[resized]("order", 1), `schema.Convert("Seats", `},
		{"another order, and what does not travel", schema.MustDefine[reordered]("order", 1), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := frozen.Check("1.0.1", tt.kind)
			if tt.want == "" {
				if err != nil {
					t.Errorf("Check() = %v, want nil", err)
				}

				return
			}

			for _, want := range []string{"still version 1, which release 1.0.0 froze: raise its version to 2", tt.want} {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("Check() = %v, want an error with %q", err, want)
				}
			}

			if _, err := frozen.Freeze(lock.Release{Number: "1.0.1", Schemas: []schema.Schema{tt.kind}}); err == nil {
				t.Error("release 1.0.1 changes what 1.0.0 froze, want an error")
			}

			if _, err := frozen.Freeze(lock.Release{Number: "1.0.0", Schemas: []schema.Schema{tt.kind}}); err != nil {
				t.Errorf("release 1.0.0 changes what it froze itself: %v, want nil", err)
			}
		})
	}
}

func TestCheck(t *testing.T) {
	files := freeze(t, releases()...)
	all := releases()

	for i, r := range all {
		if err := files[i].Check(r.Number, r.Schemas...); err != nil {
			t.Errorf("Check(%s) = %v, want nil", r.Number, err)
		}
	}

	// The step says that a version 1 without Seats became version 2.
	wrong := schema.MustDefine[orderV2]("order", 2, schema.Lens(1, "Seats.", schema.Rename("Name", "the title"),
		schema.Convert("the title", same, same), schema.Add("Seats", [2]string{})))

	for _, tt := range []struct {
		name    string
		lock    *lock.File
		release string
		kind    schema.Schema
		want    string
	}{
		{"a kind that nobody froze", files[0], "1.0.0", schema.MustDefine[orderV1]("cart", 1), `kind "cart" is not in state.lock: run "segue state freeze"`},
		{"a version that nobody froze", files[0], "1.0.1", all[1].Schemas[1], `version 2 is not in state.lock`},
		{"a version that is gone", files[1], "1.0.2", all[0].Schemas[0], "is at version 1, but release 1.0.1 froze version 2"},
		{"a change while it is worked on", files[1], "1.0.1", all[0].Schemas[0], "if release 1.0.1 has not shipped yet"},
		{"a step that is wrong about the past", files[1], "1.0.1", wrong, "its steps imply a different version 1 than release 1.0.0 froze"},
	} {
		if err := tt.lock.Check(tt.release, tt.kind); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: Check() = %v, want an error with %q", tt.name, err, tt.want)
		}
	}
}

func TestFreezeKeepsHistory(t *testing.T) {
	all := releases()
	files := freeze(t, all...)

	if got := files[2].String(); !strings.Contains(got, "kind order.note gone\n") {
		t.Errorf("a kind that release 2.0.0 does not have is not gone:\n%s", got)
	}

	if got := files[3].String(); !strings.Contains(got, "kind order reads 3 to 4\n  version 1 since 1.0.0") {
		t.Errorf("versions that release 3.0.0 cannot read are not kept:\n%s", got)
	}

	jump := lock.Release{Number: "1.0.1", Schemas: []schema.Schema{schema.MustDefine[orderV2]("order", 3)}}
	if _, err := files[0].Freeze(jump); err == nil || !strings.Contains(err.Error(), "version 3 does not follow the last frozen version, 1") {
		t.Errorf("a number is left out: %v, want an error that says so", err)
	}

	for _, number := range []string{"", "1.0.1 beta"} {
		if _, err := files[0].Freeze(lock.Release{Number: number}); err == nil {
			t.Errorf("the release %q freezes something, want an error", number)
		}
	}

	// A version that was never shipped leaves no trace in the lock.
	again, err := files[1].Freeze(lock.Release{Number: "1.0.1", Schemas: all[0].Schemas})
	if err != nil || again.String() != files[0].String() {
		t.Errorf("release 1.0.1 takes its version back: %v, %v, want the lock of 1.0.0", again, err)
	}
}

func TestFixturesStay(t *testing.T) {
	r := releases()[0]
	state := "a state"
	r.Fixtures = func(kind string, _ schema.Version) ([]lock.Fixture, error) {
		if kind != "order" || state == "" {
			return nil, nil
		}

		return []lock.Fixture{{Name: "full", Sum: sha256.Sum256([]byte(state))}}, nil
	}
	frozen := freeze(t, r)[0]

	for _, change := range []string{"another", ""} {
		state = change

		if _, err := frozen.Freeze(r); err != nil {
			t.Errorf("release 1.0.0 changes its own fixture to %q: %v, want nil", change, err)
		}

		later := r
		later.Number = "1.0.1"

		if _, err := frozen.Freeze(later); err == nil || !strings.Contains(err.Error(), "fixture full of version 1 is missing or differs from the one that release 1.0.0 froze") {
			t.Errorf("release 1.0.1 changes it to %q: %v, want an error that says so", change, err)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	text := freeze(t, releases()...)[3].String()

	for _, tt := range []struct{ old, text, want string }{
		{text, "", "not a lock file"},
		{"segue-state/1", "segue-state/2", "a newer version of Segue"},
		{"+ Name: string", "+ Name: bytes", "kind order: the shape of version 1 was edited"},
		{"    - Name: string\n", "", "the shape of version 2 was edited"},
		{"+ Name: string", "is int64\n    + Name: string", "is not a struct"},
		{"reads 3 to 4", "reads 3 to 5", "versions are missing"},
		{"reads 3 to 4", "reads 4 to 3", "versions are missing"},
		{"  version 2 since", "  version 3 since", "out of order"},
		{"  version 2 since", "  version 4294967295 since", `want "version N since`},
		{"exit one-way", "exit left", "want one-way or restart"},
		{"kind order reads", "kind z reads", "out of order"},
		{"kind order reads 3 to 4\n", "<<<<<<< HEAD\n", "line 5: line is out of order"},
		{"lossless", "lossy sometimes", "want the op's loss annotation"},
		{"note \"Many.\"", "note Many.", "want a quoted string"},
		{"Count: int32", "Count: int", `line 10: shape, at byte 16 of 33: unknown type "int"`},
	} {
		bad := strings.Replace(text, tt.old, tt.text, 1)
		if _, err := lock.Parse(bad); err == nil || !strings.Contains(err.Error(), tt.want) || bad == text {
			t.Errorf("%q for %.40q: Parse() = %v, want an error with %q", tt.text, tt.old, err, tt.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	file := &lock.File{}

	for _, r := range releases() {
		file, _ = file.Freeze(r)
		f.Add(file.String())
	}

	f.Fuzz(func(t *testing.T, text string) {
		read, err := lock.Parse(text)
		if err != nil {
			return
		}

		again, err := lock.Parse(read.String())
		if err != nil || again.String() != read.String() {
			t.Errorf("what was read and written is not read: %v", err)
		}

		_, _ = read.Page(), lock.Plans(read, read)
	})
}

func TestPage(t *testing.T) {
	page := freeze(t, releases()...)[2].Page()

	for _, want := range []string{
		"| `order` | 3 | 2.0.0 | 1 to 3 |\n| `order.note` | gone | | |",
		"| 1 (1.0.0) |  | 1-2 | 1-2, 2-3 |",
		"| 3 (2.0.0) | there is no way | there is no way |  |",
		"### 2-3, release 2.0.0\n\nLines are gone.\n",
		"| rename Name to the title |  |",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}
