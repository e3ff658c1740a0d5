package schema_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/handoff/schema"
)

// The parcels of the first three releases. Only docs/guides/evolve-state.md needs them.
type parcel100 struct {
	Name  string
	Kilos int32
	Stops []string
}

type (
	parcel110 struct {
		Name     string
		Priority int8
		Kilos    int32
		Stops    []string
	}
	parcel120 struct {
		Recipient string
		Priority  int8
		Kilos     int32
		Stops     []string
	}
)

const tutorial = "../../docs/guides/evolve-state.md"

// The code in docs/guides/evolve-state.md is tested, and its table shows the real results of rollbacks.
func TestTutorialIsTrue(t *testing.T) {
	b, err := os.ReadFile(tutorial)
	if err != nil {
		t.Fatal(err)
	}

	text := string(b)

	var code strings.Builder

	for _, name := range []string{"tutorial_test.go", "tutorial_docs_test.go", "../../test/scenario/service/evolve_guide_test.go"} {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}

		code.WriteString(flat(string(b)))
	}

	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(text, -1)
	if len(blocks) < 5 {
		t.Errorf("%s shows %d blocks of code, want one for each release at least", tutorial, len(blocks))
	}

	for _, block := range blocks {
		if !strings.Contains(code.String(), flat(block[1])) {
			t.Errorf("%s shows code that is in no test:\n%s", tutorial, block[1])
		}
	}

	_, rest, _ := strings.Cut(text, "<!-- rollback: begin, compared by TestTutorialIsTrue -->\n")
	got, _, _ := strings.Cut(rest, "<!-- rollback: end -->")

	if diff := cmp.Diff(rollbacks(t), got); diff != "" {
		t.Errorf("the table of rollbacks in %s (-want +got):\n%s", tutorial, diff)
	}
}

// flat takes out what only lays a text out.
func flat(s string) string { return regexp.MustCompile(`\s+`).ReplaceAllString(s, " ") }

// rollbacks shows one parcel of release 2.0.0 as each older release gets it.
func rollbacks(t *testing.T) string {
	t.Helper()

	p := &parcel{First: "Ada", Last: "King", Priority: 5, Grams: 3250, Stops: []stop{{"London", true}, {"Turin", false}}}
	show := func(release string, v any) string { return fmt.Sprintf("| %s | `%+v` |\n", release, v) }

	return "| Release | The same parcel |\n|---|---|\n" +
		show("2.0.0", *p) +
		show("1.3.0", back[parcelV4](t, p, 4)) +
		show("1.2.0", back[parcel120](t, p, 3)) +
		show("1.1.0", back[parcel110](t, p, 2)) +
		show("1.0.0", back[parcel100](t, p, 1))
}

// back returns a parcel as the release with version v, whose type is V, reads it.
func back[V any](t *testing.T, p *parcel, v schema.Version) V {
	t.Helper()

	return *must[*V](t)(schema.MustDefine[V]("parcel", v).Load(must[[]byte](t)(Parcel.Save(p, v)), v))
}

type tally struct{ Sum, Count int }

func (tally) Steps() schema.Steps[tally] {
	return schema.Steps[tally]{schema.Lens(1, "Add Count.", schema.Add("Count", 0))}
}

func TestTutorialStepsOfAType(t *testing.T) {
	if _, err := schema.Define[tally]("room.vote.reply", 2, tally{}.Steps()...); err != nil {
		t.Error(err)
	}
}
