package gates

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

// The fields by which the gate "answers" names a change in the errors of a handler, and in whether it ends its process.
const (
	errorField = "error"
	endedField = "ended"
)

// waived returns the entry point whose regression follows from a change in a field of a handler, or "".
func waived(handler, field string) string {
	switch kindName, _, _ := strings.Cut(handler, "."); {
	case answers.Covers(errorField, field):
		return handler
	case answers.Covers(endedField, field):
		return paired.EndsName(kindName)
	}

	return ""
}

// A Declaration states that a release intends an entry point to succeed less often. It is part of the wire format.
type Declaration struct {
	Name   string `msgpack:"n"` // a key of [paired.Waivers]
	Reason uint32 `msgpack:"r"` // a hash
}

// Declare returns the declarations of a release, given its reasons by entry point and the changes of its handlers.
func Declare(reasons map[string]string, handlers []answers.Change) (list []Declaration) {
	for name, why := range reasons {
		list = append(list, Declaration{name, crc32.ChecksumIEEE([]byte(why))})
	}

	for _, c := range handlers {
		if name := waived(c.Handler, c.Field); c.Why != "" && name != "" {
			list = append(list, Declaration{name, crc32.ChecksumIEEE([]byte(c.Why))})
		}
	}

	return list
}

// waive sets the waivers: what operators have accepted, and what only the new release declares.
func (p *pairing) waive(ro *ownership.Rollout, accepted paired.Waivers) {
	p.waivers = accepted

	for _, d := range p.declared[ro.To] {
		if !slices.Contains(p.declared[ro.From], d) {
			p.waivers.Add(d.Name, paired.WaiveRejections)
		}
	}
}

// acceptedFor returns what operators have accepted in earlier attempts to roll out a release.
func acceptedFor(t *ownership.Table, release string) paired.Waivers {
	accepted := paired.Waivers{}

	for difference := range answers.AcceptedFor(t, release) {
		if name := waived(difference[0], difference[1]); name != "" {
			accepted.Add(name, paired.WaiveRejections)
		}
	}

	for _, ro := range answers.Attempts(t, release) {
		for _, r := range Regressions(t, ro) {
			if r.Accepted && r.Failures {
				accepted.Add(r.Name, paired.WaiveFailures)
			} else if r.Accepted {
				accepted.Add(r.Name, paired.WaiveRejections)
			}
		}
	}

	return accepted
}

// Regressions returns the entry points for which the errors gate rolled a release back.
func Regressions(t *ownership.Table, ro *ownership.Rollout) []admin.Regression {
	if !ro.Back() && ro.Phase != ownership.RolledBack {
		return nil
	}

	return notes.Regressions.Of(ro.Revision).Read(t).Value
}

// regressions returns what an operator could accept to get the release through. That is nothing after a panic or a hung turn, or
// if another gate has failed too.
func (e *evaluation) regressions() (list []admin.Regression) {
	for i := range e.found {
		if !e.failed(i) {
			continue
		}

		if len(e.found[i].entries) == 0 {
			return nil
		}

		for _, f := range e.found[i].entries {
			switch {
			case f.Status < paired.Proven:
			case f.Cause != paired.Rejections && f.Cause != paired.Failures:
				return nil
			default:
				list = append(list, admin.Regression{Name: paired.Display(f.Name), Failures: f.Cause == paired.Failures})
			}
		}
	}

	return list
}

// offer records the regressions that fail a rollout, and returns the reason with the way to accept them. An error does not keep
// the release from being rolled back.
func (ev *Evaluator) offer(ctx context.Context, revision segue.Revision, list []admin.Regression, why string) string {
	for len(list) > 0 && !notes.Regressions.Fits(acceptAll(list)) { // the next attempt finds the others
		list = list[:len(list)-1]
	}

	note := notes.Regressions.Of(revision).Current(ev.Cluster)
	if len(list) == 0 && !note.Found {
		return why
	}

	ctx, cancel := context.WithTimeout(ctx, peerTimeout+ev.Cluster.DiskAllowance())
	defer cancel()

	if _, err := note.Update(ctx, ev.Cluster, list); err != nil {
		ev.Log.WarnContext(ctx, "failed to record the entry points that fail the rollout", "rollout", revision, "err", err)

		return why
	}

	if len(list) == 0 {
		return why
	}

	hint := phrase.AcceptHint(revision)

	return wire.Clip(why, ownership.MaxTextLen-len(hint)) + hint
}

func acceptAll(list []admin.Regression) []admin.Regression {
	list = slices.Clone(list)
	for i := range list {
		list[i].Accepted = true
	}

	return list
}

// Accept returns a list in which all regressions are accepted, or only the named ones.
func Accept(list []admin.Regression, only []string) ([]admin.Regression, error) {
	if len(only) == 0 {
		return acceptAll(list), nil
	}

	list = slices.Clone(list)

	for _, name := range only {
		i := slices.IndexFunc(list, func(r admin.Regression) bool { return r.Name == name })
		if i < 0 {
			i = slices.IndexFunc(list, func(r admin.Regression) bool { return paired.Unlabeled(r.Name) == name })
		}

		if i < 0 {
			return nil, fmt.Errorf("no failed entry point is named %q; want a name such as %q: %w", name, list[0].Name, segue.ErrBadRequest)
		}

		list[i].Accepted = true
	}

	return list, nil
}
