package node

import (
	"flag"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestEverySettingHasOneGroup(t *testing.T) {
	t.Parallel()

	var grouped []string
	for _, group := range settingGroups() {
		grouped = append(grouped, group.names...)
	}

	slices.Sort(grouped)

	if diff := cmp.Diff(newSettings().names(), grouped); diff != "" {
		t.Errorf("settingGroups must list each flag once (-flags +grouped):\n%s", diff)
	}
}

func TestHelpOpensWithAValidExampleOfTheFirstGroup(t *testing.T) {
	t.Parallel()

	var out strings.Builder

	(&Service{}).help("./shop").write(&out)

	sections := strings.Split(out.String(), "\n\n")
	_, example, _ := strings.Cut(sections[0], "\n  ./shop ")

	cfg, err := LoadConfig(strings.Fields(strings.ReplaceAll(example, "\\\n", "")), nil, io.Discard)
	cfg.App, cfg.Release = "shop", "1.0.0"

	if err != nil || cfg.Validate() != nil {
		t.Errorf("the example %q is refused: %v, %v", example, err, cfg.Validate())
	}

	listed := strings.Fields(strings.Join(regexp.MustCompile(`(?m)^  --\S+`).FindAllString(sections[1], -1), ""))
	if diff := cmp.Diff(flagMention.FindAllString(example, -1), listed); diff != "" {
		t.Errorf("the first group is not that of the example (-example +group):\n%s", diff)
	}

	for line := range strings.SplitSeq(out.String(), "\n") {
		if len(line) > helpWidth {
			t.Errorf("%q has over %d columns", line, helpWidth)
		}
	}
}

func TestHelpMentionsHTTPAddrOnlyForRoutes(t *testing.T) {
	t.Parallel()

	for want, s := range map[int]*Service{0: {}, 2: {Routes: func(*Node, *http.ServeMux) {}}} {
		var out strings.Builder

		s.help("./shop").write(&out)

		if got := strings.Count(out.String(), "  HTTP_ADDR="); got != want {
			t.Errorf("the help has HTTP_ADDR %d times, want %d:\n%s", got, want, &out)
		}
	}
}

func TestUsageListsOwnFlagsBeforePrefixedSettings(t *testing.T) {
	t.Parallel()

	var out strings.Builder

	set := flag.NewFlagSet("shop", flag.ContinueOnError)
	set.SetOutput(&out)
	set.String("bind", ":8080", "`address` of the shop")
	set.Usage = RegisterFlags(set, "segue-").Usage
	set.Bool("verbose", false, "log each order")
	set.Parse([]string{"--help"})

	rest := strings.Join(strings.Fields(out.String()), " ")

	for _, want := range []string{
		"shop --segue-cookie-file cookie --segue-data-dir data",
		"Flags of this program: --bind ADDRESS address of the shop (default :8080) --verbose log each order Run in production:",
		"--segue-bind HOST:PORT", "--segue-ephemeral-data-dir --segue-data-dir is deleted", "segue rehearse --backup",
		"SEGUE_DATA_DIR for --segue-data-dir",
	} {
		var found bool

		_, rest, found = strings.Cut(rest, want)
		if !found {
			t.Fatalf("the help lacks %q, or has it too early:\n%s", want, &out)
		}
	}
}
