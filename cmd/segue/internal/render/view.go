package render

import (
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// Intervals between progress lines without a terminal: CountsEvery if only counts have changed, and beatEvery if
// nothing has.
const (
	CountsEvery = 5 * time.Second
	beatEvery   = 30 * time.Second
)

// View displays the progress of a rollout.
type View interface {
	// Show displays the current state.
	Show(ro admin.Rollout)
	// Clear erases transient output.
	Clear()
}

// NewView returns the view that suits the format and terminal.
func (p *Printer) NewView() View {
	switch {
	case p.Format == FormatJSONL:
		return &jsonView{p: p}
	case p.Redraws():
		return &Screen{p: p}
	}

	return &lineView{p: p}
}

// Redraws reports whether lines on Err can be redrawn in place.
func (p *Printer) Redraws() bool {
	return p.ErrTTY && p.Format.HumanReadable() && p.Getenv("TERM") != "dumb"
}

// lineView writes progress to stderr: a line for each change of phase, stage, message, verdict or held shards, and
// otherwise at intervals.
type lineView struct {
	p    *Printer
	last admin.Rollout
	at   time.Time // when the last line was printed
}

// Show implements [View].
func (v *lineView) Show(ro admin.Rollout) {
	now := v.p.Now()

	stepped := v.at.IsZero() || ro.Phase != v.last.Phase || ro.Stage != v.last.Stage || ro.Message != v.last.Message ||
		len(ro.Ledger.Held) != len(v.last.Ledger.Held) || phrase.VerdictOf(&ro, false).Result != phrase.VerdictOf(&v.last, false).Result
	counted := ro.Share != v.last.Share || ro.Ledger.Moved != v.last.Ledger.Moved

	if !stepped && now.Sub(v.at) < beatEvery && (!counted || now.Sub(v.at) < CountsEvery) {
		return
	}

	v.last, v.at = ro, now
	v.p.Notef("%s", rolloutLine(now, ro))
}

// Clear implements [View].
func (*lineView) Clear() {}

// rolloutLine formats where a rollout stands, for people and for grep.
func rolloutLine(now time.Time, ro admin.Rollout) string {
	target := 0
	if ro.Stage >= 1 && ro.Stage <= len(ro.Stages) {
		target = ro.Stages[ro.Stage-1]
	}

	line := fmt.Sprintf("%s rollout=%d phase=%s stage=%d/%d target=%d%% at=%d/%d moving=%d held=%d moved=%d lost=%d",
		now.Format(time.TimeOnly), ro.Revision, ro.Phase, ro.Stage, len(ro.Stages), target, ro.Share.At, ro.Share.Total,
		ro.Share.Moving, ro.Share.Held, ro.Ledger.Moved, ro.Ledger.Lost)

	v := phrase.VerdictOf(&ro, false)
	if v.Result != "" {
		line += fmt.Sprintf(" verdict=%q", v.Result)
	}

	if ro.Message != "" && (v.Message != "" || v.Result != phrase.Fail) { // the report at the end says what has failed
		line += fmt.Sprintf(" message=%q", ro.Message)
	}

	return line
}

// jsonView writes a line of JSON to stdout for every change.
type jsonView struct {
	p    *Printer
	last string
}

// Show implements [View].
func (v *jsonView) Show(ro admin.Rollout) {
	b, err := EncodeJSON(ro, "")
	if err != nil || string(b) == v.last {
		return
	}

	v.last = string(b)
	_, _ = v.p.Out.Write(b) // a failed write does not end the watch
}

// Clear implements [View].
func (*jsonView) Clear() {}

// Screen redraws a block of lines in place.
type Screen struct {
	p     *Printer
	lines int // number of lines currently drawn
}

// Show implements [View].
func (v *Screen) Show(ro admin.Rollout) {
	v.Draw(v.p.RolloutText(ro) + Bar(ro.Share, v.p.Width()) + "\n")
}

// Draw replaces the block with text.
func (v *Screen) Draw(text string) {
	width := v.p.Width()

	var s strings.Builder

	s.WriteString(v.home())

	v.lines = 0

	for line := range strings.Lines(text) {
		line = clip(strings.TrimSuffix(line, "\n"), width)
		s.WriteString(line + "\n")

		v.lines += 1 + max(utf8.RuneCountInString(ownColor.ReplaceAllString(line, ""))-1, 0)/max(width, 1)
	}

	_, _ = io.WriteString(v.p.Err, s.String()) // a failure of stderr cannot be reported
}

// Clear implements [View].
func (v *Screen) Clear() {
	_, _ = io.WriteString(v.p.Err, v.home()) // a failure of stderr cannot be reported
	v.lines = 0
}

// home returns the escape sequence that moves the cursor to the first drawn line and erases from there.
func (v *Screen) home() string {
	if v.lines == 0 {
		return ""
	}

	return fmt.Sprintf("\x1b[%dA\x1b[J", v.lines)
}

// clip shortens a line that would wrap. Colored lines, such as a verdict, stay whole.
func clip(line string, width int) string {
	if utf8.RuneCountInString(line) < width || strings.Contains(line, "\x1b") {
		return line
	}

	return string([]rune(line)[:max(width-1, 1)])
}

// Bar draws a progress bar of moved, moving, held and pending shards.
func Bar(s admin.Share, width int) string {
	const most = 64

	cells := min(most, max(width-4, 1))
	if s.Total <= 0 {
		return ""
	}

	there := s.At * cells / s.Total
	moving := (s.At+s.Moving)*cells/s.Total - there
	held := (s.At+s.Moving+s.Held)*cells/s.Total - there - moving
	rest := max(cells-there-moving-held, 0)

	return "[" + strings.Repeat("#", there) + strings.Repeat(">", moving) + strings.Repeat("!", held) +
		strings.Repeat(".", rest) + "]"
}

// NewScreen returns an empty screen.
func (p *Printer) NewScreen() *Screen { return &Screen{p: p} }
