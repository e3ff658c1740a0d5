package render

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func noon() time.Time { return time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC) }

// testPrinter returns a printer with no terminal and a clock fixed at noon, and its output buffers.
func testPrinter(environ map[string]string) (p *Printer, out, errs *bytes.Buffer) {
	out, errs = &bytes.Buffer{}, &bytes.Buffer{}
	p = &Printer{
		Out: out, Err: errs, Getenv: func(name string) string { return environ[name] }, Now: noon,
		Width: func() int { return 60 }, Format: FormatTable,
	}

	return p, out, errs
}

func TestFormats(t *testing.T) {
	t.Parallel()

	for _, f := range []Format{FormatJSON, FormatJSONL, FormatYAML} {
		p, out, _ := testPrinter(nil)
		p.Format = f

		if err := p.Print(apitest.Example(noon()).Rollouts, nil); err != nil {
			t.Fatal(err)
		}

		want, err := os.ReadFile(filepath.Join("testdata", "rollouts."+string(f)))
		if err != nil {
			t.Fatal(err)
		}

		if diff := cmp.Diff(string(want), out.String()); diff != "" {
			t.Errorf("--output %s (-want +got):\n%s", f, diff)
		}
	}
}

func TestYAMLQuotes(t *testing.T) {
	t.Parallel()

	b, err := encodeYAML(struct {
		S     []string       `json:"s"`
		Empty []string       `json:"empty"`
		Map   map[string]int `json:"map"`
	}{S: []string{"1.0", "true", "null", "", "a: b", "<&>", "é\n\"x\"", "2026-11-25", "-"}, Empty: []string{}})
	if err != nil {
		t.Fatal(err)
	}

	want := "s:\n  - \"1.0\"\n  - \"true\"\n  - \"null\"\n  - \"\"\n  - 'a: b'\n  - <&>\n  - |-\n    é\n    \"x\"\n" +
		"  - \"2026-11-25\"\n  - '-'\nempty: []\nmap: null\n"
	if diff := cmp.Diff(want, string(b)); diff != "" {
		t.Errorf("encodeYAML (-want +got):\n%s", diff)
	}
}

func TestTableColors(t *testing.T) {
	t.Parallel()

	tab := &Table{Columns: []Column{{Name: "NODE"}, {Name: "STATUS", Paint: PaintWord}, {Name: "N", Right: true}, {Name: "W", Wide: true}}}
	tab.Add("a", "alive", "1", "w")
	tab.Add("bé\x1b[2J", "failed", "12", "w")

	plain := "NODE       STATUS   N\na          alive    1\nbé\\x1b[2J  failed  12\n"
	colored := "NODE       STATUS   N\na          \x1b[32malive\x1b[0m    1\nbé\\x1b[2J  \x1b[31mfailed\x1b[0m  12\n"

	for _, tt := range []struct {
		name    string
		tty     bool
		noColor bool
		environ map[string]string
		want    string
	}{
		{"pipe", false, false, nil, plain},
		{"terminal", true, false, nil, colored},
		{"--no-color", true, true, nil, plain},
		{"NO_COLOR", true, false, map[string]string{"NO_COLOR": "1"}, plain},
		{"dumb", true, false, map[string]string{"TERM": "dumb"}, plain},
	} {
		p, _, _ := testPrinter(tt.environ)
		p.OutTTY, p.NoColor = tt.tty, tt.noColor

		if diff := cmp.Diff(tt.want, tab.Text(p)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

func TestHuman(t *testing.T) {
	t.Parallel()

	for got, want := range map[string]string{
		phrase.Count(0): "0", phrase.Count(999): "999", phrase.Count(1000): "1,000", phrase.Count(15402): "15,402", phrase.Count(1234567): "1,234,567",
		phrase.Plural(1, "shard", "shards"): "1 shard", phrase.Plural(1200, "shard", "shards"): "1,200 shards",
		Bytes(1023): "1023B", Bytes(1536): "1.5KiB", Bytes(19083264): "18.2MiB", Bytes(1 << 63): "8.0EiB",
		phrase.Duration(-time.Second): "0s", phrase.Duration(59900 * time.Millisecond): "59s", phrase.Duration(510 * time.Second): "8m30s",
		phrase.Duration(90 * time.Minute): "1h30m", phrase.Duration(146 * time.Hour): "6d2h", phrase.Millis(0.4249): "0.42ms",
		phrase.Took(-1): "0.0s", phrase.Took(4249 * time.Millisecond): "4.2s", phrase.Took(65 * time.Minute): "1h5m",
		Number(segue.Epoch(0)): "", Number(segue.Epoch(7)): "7",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestScreenErasesAWrappedVerdict(t *testing.T) {
	t.Parallel()

	p, _, errs := testPrinter(nil)
	s := p.NewScreen()
	s.Draw(PaintWord("FAIL") + strings.Repeat("x", p.Width()))
	s.Clear()

	if !strings.HasSuffix(errs.String(), "\x1b[2A\x1b[J") {
		t.Errorf("two rows were not erased: %q", errs.String())
	}
}

func TestScreen(t *testing.T) {
	t.Parallel()

	p, out, errs := testPrinter(nil)
	p.ErrTTY = true

	v := p.NewView()
	ro := apitest.Example(noon()).Rollouts[0]
	v.Show(ro)

	first := errs.String()
	if strings.Contains(first, "\x1b") || !strings.Contains(first, "\n[##") {
		t.Errorf("the first picture is %q", first)
	}

	for line := range strings.Lines(first) {
		if len([]rune(line)) > p.Width() {
			t.Errorf("line %q is wider than %d", line, p.Width())
		}
	}

	errs.Reset()
	v.Show(ro)

	up := fmt.Sprintf("\x1b[%dA\x1b[J", strings.Count(first, "\n"))
	if got := errs.String(); got != up+first {
		t.Errorf("the second picture is %q, want the first again after %q", got, up)
	}

	errs.Reset()
	v.Clear()
	v.Clear()

	if got := errs.String(); got != up || out.Len() > 0 {
		t.Errorf("clear wrote %q and %q, want %q", got, out, up)
	}
}

func TestBar(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		s     admin.Share
		width int
		want  string
	}{
		{admin.Share{At: 2, Moving: 2, Held: 1, Total: 8}, 12, "[##>>!...]"},
		{admin.Share{At: 8, Total: 8}, 12, "[########]"},
		{admin.Share{Total: 8}, 12, "[........]"},
		{admin.Share{At: 1, Total: 3}, 1000, "[" + strings.Repeat("#", 21) + strings.Repeat(".", 43) + "]"},
		{admin.Share{At: 1, Total: 3}, 0, "[.]"},
		{admin.Share{}, 12, ""},
	} {
		if got := Bar(tt.s, tt.width); got != tt.want {
			t.Errorf("bar(%+v, %d) = %q, want %q", tt.s, tt.width, got, tt.want)
		}
	}
}

func TestLines(t *testing.T) {
	t.Parallel()

	p, _, errs := testPrinter(nil)
	now := noon()
	p.Now = func() time.Time { return now }
	ro := apitest.Example(noon()).Rollouts[0]
	v := p.NewView()

	step := func(after time.Duration, change func(), want int) {
		t.Helper()

		now = now.Add(after)

		change()
		errs.Reset()
		v.Show(ro)

		if got := strings.Count(errs.String(), "\n"); got != want {
			t.Errorf("at %s: %d lines, want %d: %s", now.Format(time.TimeOnly), got, want, errs)
		}
	}

	step(0, func() {}, 1)
	step(time.Second, func() {}, 0)
	step(time.Second, func() { ro.Share.At++ }, 0)                   // counts wait
	step(3*time.Second, func() { ro.Share.At++ }, 1)                 // 5 s after the last line
	step(time.Millisecond, func() { ro.Stage++ }, 1)                 // steps do not wait
	step(time.Millisecond, func() { ro.Phase = admin.Completed }, 1) // nor does the end
	step(29*time.Second, func() {}, 0)
	step(time.Second, func() {}, 1) // a sign of life
}
