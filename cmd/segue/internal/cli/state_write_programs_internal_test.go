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

func TestFreezeWritesSteps(t *testing.T) {
	t.Parallel()

	dir := module(t)
	source, test := filepath.Join(dir, "shop.go"), filepath.Join(dir, "shop_test.go")

	freeze := func(code int, want string, args ...string) string {
		t.Helper()

		cmd := exec.CommandContext(t.Context(), "segue", append([]string{"state", "freeze"}, args...)...)
		cmd.Dir = dir

		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Fatalf("freeze %v: %v, want code %d with %q in\n%s", args, err, code, want, out)
		}

		text, err := os.ReadFile(source)
		if err != nil {
			t.Fatal(err)
		}

		return string(text)
	}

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

	for want, count := range map[string]int{
		`("room", 2,`: 1, `schema.Rename("Votes", "Ballots")`: 1, `schema.Widen[int32, int64]("Ballots")`: 1,
		"node.MessageSteps(": 1, `schema.Drop("Points", int64(0))`: 1, `schema.Add("Note", "")`: 1,
		"node.ReplySteps(tallyStep1)": 2, `schema.Add("Count", int64(0))`: 1,
	} {
		if strings.Count(got, want) != count {
			t.Errorf("want %s %d times in\n%s", want, count, got)
		}
	}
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
