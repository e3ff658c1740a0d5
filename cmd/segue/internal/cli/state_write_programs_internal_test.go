//go:build programs

package cli

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// poll has a state, a message and a reply that two handlers share.
const poll = `package shop

import (
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	room  struct{ Votes int32 }
	vote  struct{ Points int64 }
	tally struct{ Sum int64 }
)

var (
	Room = schema.MustDefine[room]("room", 1)
	Vote = node.Declare[vote, tally](Room, "vote")
)

func kind() node.Kind {
	return node.NewKind(Room,
		Vote.On(func(*node.Turn, *room, vote) (tally, error) { return tally{}, nil }),
		node.On("reset", reset),
	)
}

func reset(*node.Turn, *room, struct{}) (tally, error) { return tally{}, nil }
`

const pollTest = `package shop

import (
	"testing"

	"github.com/segue-cluster/segue/handoff/schema/schematest"
	"github.com/segue-cluster/segue/node"
)

func TestState(t *testing.T) {
	schematest.Run(t, Room, schematest.Sample("empty", room{}))
	schematest.Lock(t, "1.0.0", "testdata", node.Schemas(kind())...)
}
`

// freezer returns a function that runs "segue state freeze" in a module, checks its result, and returns the source.
func freezer(t *testing.T, source string) func(code int, want string, args ...string) string {
	t.Helper()

	return func(code int, want string, args ...string) string {
		t.Helper()

		cmd := exec.CommandContext(t.Context(), "segue", append([]string{"state", "freeze"}, args...)...)
		cmd.Dir = filepath.Dir(source)

		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Fatalf("freeze %v: %v, want code %d with %q in\n%s", args, err, code, want, out)
		}

		text, err := os.ReadFile(source)
		if err != nil {
			t.Fatal(err)
		}

		return string(text)
	}
}

func requireCounts(t *testing.T, source string, counts map[string]int) {
	t.Helper()

	for want, count := range counts {
		if strings.Count(source, want) != count {
			t.Errorf("want %s %d times in\n%s", want, count, source)
		}
	}
}

func TestFreezeWritesSteps(t *testing.T) {
	t.Parallel()

	dir := module(t)
	source, test := filepath.Join(dir, "shop.go"), filepath.Join(dir, "shop_test.go")
	freeze := freezer(t, source)

	write(t, source, poll)
	write(t, test, pollTest)
	freeze(exitUsage, "require --write", "--drop", "Votes")
	freeze(0, "room.vote.reply")

	edited := strings.NewReplacer("Votes int32", "Ballots int64", "Points int64", "Note string", "Sum int64", "Sum, Count int64").Replace(poll)
	write(t, source, edited)
	replace(t, test, "1.0.0", "1.0.1")

	if got := freeze(exitUsage, "--rename room.Votes=Ballots", "--write"); got != edited {
		t.Fatalf("a refused freeze changed the source to\n%s", got)
	}

	got := freeze(0, "room.reset.reply, room.vote.reply: version 2: Add Count.", "--write", "--rename", "room.Votes=Ballots")

	requireCounts(t, got, map[string]int{
		`("room", 2,`: 1, `schema.Rename("Votes", "Ballots")`: 1, `schema.Widen[int32, int64]("Ballots")`: 1,
		"node.MessageSteps(": 1, `schema.Drop("Points", int64(0))`: 1, `schema.Add("Note", "")`: 1, `node.MustUnderstand("Note")`: 1,
		"node.ReplySteps(": 0, "func (tally) Steps() schema.Steps[tally]": 1, `schema.Add("Count", int64(0))`: 1,
	})

	// The next release extends the method and the mark, and replaces a handler.
	write(t, source, strings.NewReplacer(
		"Note string", "Remark string; Weight int64", "Sum, Count int64", "Sum, Count, Max int64", `"reset"`, `"clear"`).Replace(got))
	replace(t, test, "1.0.1", "1.0.2")

	got = freeze(0, "warning: release 1.0.2 adds room.clear and removes room.reset", "--write", "--rename", "vote.Note=Remark")
	requireCounts(t, got, map[string]int{
		"node.MustUnderstand(": 1, `node.MustUnderstand("Remark", "Weight")`: 1,
		"node.ReplySteps(": 0, "Steps() schema.Steps[tally]": 1, `schema.Add("Max", int64(0))`: 1,
	})
}

// orders has a message that two handlers share, one of a timer, and one with a marked field.
const orders = `package main

import (
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	room  struct{ Votes int32 }
	line  struct{ Item string }
	order struct {
		Lines []line
	}
	tick struct{ Round int }
	hint struct{ Text, Tone string }
)

var (
	Room = schema.MustDefine[room]("room", 1)
	Tick = node.Declare[tick, struct{}](Room, "tick")
	Hint = node.Declare[hint, struct{}](Room, "hint",
		node.MessageSteps(schema.Lens(1, "Add Tone.", schema.Add("Tone", ""))), node.MustUnderstand("Tone"))
)

func kind() node.Kind {
	return node.NewKind(Room, Tick.On(handle), Hint.On(handle), node.On("order", handle[order]), node.On("quote", handle[order]))
}

func handle[M any](t *node.Turn, r *room, _ M) (struct{}, error) {
	return struct{}{}, Tick.After(t, r, "tick", time.Hour, tick{})
}

func main() {}
`

func TestFreezeMarksNewFields(t *testing.T) {
	t.Parallel()

	dir := module(t)
	source, test := filepath.Join(dir, "shop.go"), filepath.Join(dir, "shop_test.go")
	freeze := freezer(t, source)

	write(t, source, orders)
	write(t, test, strings.Replace(pollTest, "package shop", "package main", 1))
	freeze(0, "room.order")

	write(t, source, strings.NewReplacer("Item string", "Item, Size string", "Lines []line", "Lines []line; Rush bool `msgpack:\"r\"`",
		"Round int", "Round, Tries int", "Text, Tone string", "Text string").Replace(orders))
	replace(t, test, "1.0.0", "1.0.1")

	requireCounts(t, freeze(0, "room.tick is the message of a timer", "--write"), map[string]int{
		"node.MustUnderstand(": 2, `node.MustUnderstand("Lines", "Rush")`: 2, "Steps() schema.Steps[order]": 1,
	})
}

func TestFreezeRefusesInvalidKinds(t *testing.T) {
	t.Parallel()

	dir := module(t)
	source := filepath.Join(dir, "shop.go")

	run := func(program string, args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()

		return string(out), err
	}

	refused := func(want, program string, args ...string) {
		t.Helper()

		before := filesIn(t, dir)

		out, err := run(program, args...)
		if err == nil || !strings.Contains(out, "the service cannot start") || !strings.Contains(out, want) {
			t.Errorf("%s %v: %v, want a refusal with %q in\n%s", program, args, err, want, out)
		}

		if !maps.Equal(before, filesIn(t, dir)) {
			t.Errorf("%s %v changed files despite %q", program, args, want)
		}
	}

	write(t, filepath.Join(dir, "shop_test.go"), pollTest)

	for want, edit := range map[string][2]string{
		"unexported":  {"Sum int64", "Sum, hidden int64"},
		"given twice": {"NewKind(Room,", `NewKind(Room, node.Alias("room"),`},
		"Missing":     {`"reset", reset`, `"reset", reset, node.ReplySteps(schema.Lens(1, "Add it.", schema.Add("Missing", 0)))`},
	} {
		write(t, source, strings.Replace(poll, edit[0], edit[1], 1))
		refused(want, "segue", "state", "freeze")
	}

	write(t, source, poll)

	if out, err := run("segue", "state", "freeze"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	replace(t, source, "NewKind(Room,", "NewKind(Room, node.Mirrors(2),")
	refused("2 mirrors", "go", "test", "-vet=off", ".")
	refused("2 mirrors", "segue", "state", "freeze", "--write")

	replace(t, source, "Votes int32", "Votes, Voters int32")
	refused("2 mirrors", "segue", "state", "freeze", "--write")
}

// filesIn returns the content of the files under a directory, by path.
func filesIn(t *testing.T, dir string) map[string]string {
	t.Helper()

	files, tree := map[string]string{}, os.DirFS(dir)

	err := fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}

		content, err := fs.ReadFile(tree, path)
		files[path] = string(content)

		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	return files
}
