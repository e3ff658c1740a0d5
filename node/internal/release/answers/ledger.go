package answers

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/wire"
)

// An Entry is the result, for one rollout, of the gate "answers", which compares the behavior of both releases.
type Entry notes.AnswersResult

// NewEntry returns the entry of a rollout that is about to start.
func NewEntry(t *ownership.Table, req *rollout.Request, report admin.Answers, kinds []admin.RehearsedKind) Entry {
	e := Entry{Request: req.ID, Report: report}
	e.Report.Differences = slices.Clone(report.Differences)

	for i := range e.Report.Differences {
		e.Report.Differences[i].Example = nil
	}

	if rollout.ShareOf(t, req.To).At > 0 {
		return e
	}

	for i := range kinds {
		if slices.ContainsFunc(Unexpected(&report),
			func(d admin.Difference) bool { return strings.HasPrefix(d.Handler, kinds[i].Kind+".") }) {
			e.Withheld = append(e.Withheld, kinds[i].Kind)
		}
	}

	return e
}

// EntryOf returns the entry of a rollout, and false if it had no such gate.
func EntryOf(t *ownership.Table, ro *ownership.Rollout) (e Entry, ok bool) {
	n := notes.Answers.Of(ro.Revision).Read(t)
	if !n.Found || n.Value.Request != ro.Request {
		return Entry{}, false
	}

	return Entry(n.Value), true
}

// Shortened returns the entry with as much of its report as fits in a note.
func (e *Entry) Shortened() notes.AnswersResult {
	result := notes.AnswersResult(*e)
	result.Report.Differences = slices.Clone(e.Report.Differences)

	for !notes.Answers.Fits(result) {
		if !shorten(&result.Report) {
			break
		}
	}

	return result
}

// shorten drops the least important entry of a report, and reports whether there was one.
func shorten(r *admin.Answers) bool {
	last := len(r.Differences) - 1

	if i := slices.IndexFunc(r.Differences, func(d admin.Difference) bool { return longKeys(d.Keys) }); i >= 0 {
		r.Differences[i].Keys = nil

		return true
	}

	switch {
	case last >= 0 && (r.Differences[last].Status == admin.DifferenceNoise || r.Differences[last].Status == admin.DifferenceDeclared):
		r.Differences = r.Differences[:last]
	case len(r.Compared) > 0:
		r.Compared = r.Compared[:len(r.Compared)-1]
	case len(r.NotCompared) > 0:
		r.NotCompared = r.NotCompared[:len(r.NotCompared)-1]
	case last >= 0:
		if r.Differences[last].Status == admin.DifferenceUnexpected {
			r.OmittedUnexpected++
		}

		r.Differences = r.Differences[:last]
	default:
		return false
	}

	r.Omitted++

	return true
}

// longKeys reports whether example keys take more room than another difference would.
func longKeys(keys []string) bool {
	const most = 120

	return len(strings.Join(keys, "")) > most
}

// Accept marks unexpected differences as accepted: all, or those that a HANDLER or HANDLER:FIELD selects.
func (e *Entry) Accept(only []string) error {
	if phrase.Panics(&e.Report) {
		return fmt.Errorf("%s; a panic cannot be accepted, so deploy a fixed release: %w", e.Report.Summary, segue.ErrRefused)
	}

	selects := func(text string, d *admin.Difference) bool {
		handler, field, narrowed := strings.Cut(text, ":")

		return handler == d.Handler && (!narrowed || Covers(field, d.Field))
	}

	list := e.Report.Differences
	for _, text := range only {
		if !slices.ContainsFunc(list, func(d admin.Difference) bool { return selects(text, &d) }) {
			return fmt.Errorf("no difference matches %q; want HANDLER or HANDLER:FIELD as in segue rollout status: %w",
				text, segue.ErrBadRequest)
		}
	}

	for i := range list {
		selected := len(only) == 0 || slices.ContainsFunc(only, func(text string) bool { return selects(text, &list[i]) })
		if selected && list[i].Status == admin.DifferenceUnexpected {
			list[i].Status = admin.DifferenceAccepted
		}
	}

	return nil
}

// Accepted is a set of differences that operators have accepted.
type Accepted map[[2]string]bool

// Has reports whether the handler and field of a difference are in the set.
func (a Accepted) Has(d *admin.Difference) bool { return a[[2]string{d.Handler, d.Field}] }

// Attempts returns the rollouts to a release whose acceptances still apply: those since the last completed rollout between two
// other releases.
func Attempts(t *ownership.Table, release string) (list []*ownership.Rollout) {
	for i := range slices.Backward(t.Rollouts) {
		ro := &t.Rollouts[i]
		if ro.Phase == ownership.Completed && ro.To != release && ro.From != release {
			break
		}

		if ro.Target() == release {
			list = append(list, ro)
		}
	}

	return list
}

// AcceptedFor returns the differences that were accepted in the [Attempts] to roll out a release.
func AcceptedFor(t *ownership.Table, release string) Accepted {
	accepted := Accepted{}

	for _, ro := range Attempts(t, release) {
		if e, ok := EntryOf(t, ro); ok {
			maps.Copy(accepted, e.accepted())
		}
	}

	return accepted
}

func (e *Entry) accepted() Accepted {
	accepted := Accepted{}

	for _, d := range e.Report.Differences {
		if d.Status == admin.DifferenceAccepted {
			accepted[[2]string{d.Handler, d.Field}] = true
		}
	}

	return accepted
}

// A Rejection is a failure of the gate "answers" that still keeps a release from serving some kinds.
type Rejection struct {
	Revision segue.Revision // 0 if there is none
	Summary  string
	Kinds    []string // the kinds that the release must not serve
	// Unlisted means that the only unaccepted differences are those that did not fit in the note; see
	// [Entry.Shortened]. The comparison must run again to list them.
	Unlisted bool
	Panics   bool // so it cannot be accepted
}

// Explain says why a release may not serve, and what an operator can do.
func (r *Rejection) Explain(release string) string {
	remedy := fmt.Sprintf(`deploy another release, or accept the differences with "segue rollout accept %d"`, r.Revision)

	if r.Panics {
		remedy = "deploy a fixed release"
	} else if r.Unlisted {
		return fmt.Sprintf("release %s failed the gate answers with more differences than rollout %d lists; start another rollout "+
			"to see them, or override the gate with \"segue allow-release\"", release, r.Revision)
	}

	return wire.Clip(fmt.Sprintf("release %s failed the gate answers; %s: %s", release, remedy, r.Summary), ownership.MaxTextLen)
}

// RejectionOf returns the rejection of a release. It ends when an operator has accepted all
// differences, or when another rollout to the release passes its checks and starts.
func RejectionOf(t *ownership.Table, release string) Rejection {
	for i := range slices.Backward(t.Rollouts) {
		ro := &t.Rollouts[i]
		if ro.Target() != release {
			continue
		}

		if !ro.Unstarted {
			break
		}

		e, ok := EntryOf(t, ro)
		if !ok { // the rollout failed for a reason other than this gate
			continue
		}

		listed := len(Unexpected(&e.Report))
		if len(e.Withheld) == 0 || listed+e.Report.OmittedUnexpected == 0 {
			break
		}

		return Rejection{
			Revision: ro.Revision, Summary: e.Report.Summary, Kinds: e.Withheld, Unlisted: listed == 0, Panics: phrase.Panics(&e.Report),
		}
	}

	return Rejection{}
}
