package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// Backups saves and restores all processes. Its errors match those of package segue, as described at [AdminBackend].
type Backups interface {
	// Backup calls open at most once, and closes the writer only if the backup is complete.
	Backup(ctx context.Context, open func(backupfile.Header) (*backupfile.Writer, error)) error

	// Restore reads a backup into the cluster, or resumes doing so. Once all processes are staged, it starts them,
	// and calls started on the calling goroutine with the number started so far.
	Restore(ctx context.Context, in *backupfile.Reader, o admin.RestoreOptions, started func(uint64)) (admin.Restore, error)
}

// backupBody stands for a backup file in the description of a route.
type backupBody []byte

func (a *adminHandler) backupRoute() route {
	return streamRoute[none, backupBody](http.MethodPost, "/v1/backups", "backUp",
		"Stream a backup; it is complete only if it passes verification", a.ifBackups(a.backup)).serving(backupfile.MediaType)
}

func (a *adminHandler) restoreRoute() route {
	return streamRoute[backupBody, restoreLine](http.MethodPost, "/v1/restores", "restore",
		"Restore a backup into an empty cluster, or a selection into a running one; the last line is the result or a problem",
		a.ifBackups(a.restore),
		query[bool]("dry_run", "Only check; do this first, because a failure can leave processes staged"),
		query[bool]("park_unreadable", "Park the processes that the release cannot read"),
		query[bool]("accept_losses", "Allow a backup that lacks lost processes in an empty cluster"),
		query[string]("timers", "With original, timers fire at their original times; by default they resume"),
		query[string]("only", "Select only lost or only missing processes; without it, selected ones are replaced"),
		query[[]string]("key", "Select the process KIND/KEY"),
		query[[]string]("prefix", "Select the processes that start with KIND/PREFIX"),
		query[[]string]("kind", "Select the processes of a kind"),
		query[bool]("all", "Select all processes"),
		query[bool]("remove_created", "Delete the selected processes that the backup lacks"))
}

func (a *adminHandler) ifBackups(h http.HandlerFunc) http.HandlerFunc {
	if a.o.Backups == nil {
		return noPath
	}

	return h
}

func (a *adminHandler) backup(w http.ResponseWriter, r *http.Request) {
	a.streamBackup(w, r, decode(w, r, &struct{}{}), a.o.Backups.Backup)
}

type openBackup = func(backupfile.Header) (*backupfile.Writer, error)

// streamBackup streams a backup. Once the response has begun, an error is sent inside the backup, in place of the
// checksum trailer that ends a complete file.
func (a *adminHandler) streamBackup(w http.ResponseWriter, r *http.Request, badBody error, write func(context.Context, openBackup) error) {
	var (
		s   sender
		out *backupfile.Writer
	)

	a.position(w)

	err := errors.Join(noQuery(r), badBody)
	if err == nil {
		err = write(r.Context(), func(h backupfile.Header) (_ *backupfile.Writer, err error) {
			s = newSender(w, backupfile.MediaType)
			out, err = backupfile.NewWriter(&s, h)

			return out, err
		})
	}

	a.note(r, err)

	switch {
	case s.w == nil:
		a.fail(w, r, err)

		return
	case err != nil && out != nil:
		reason, _ := json.Marshal(ProblemOf(err)) // cannot fail: only strings and numbers
		_ = out.Fail(reason)                      // without a trailer the client fails anyway
	}

	s.done()
}

// Write sends b in parts, each with its own deadline.
func (s *sender) Write(b []byte) (int, error) {
	for part := range slices.Chunk(b, 256<<10) {
		s.send(part)
		if s.err != nil {
			return 0, s.err
		}
	}

	return len(b), nil
}

// restore reads a backup, then answers with a line of JSON for each percent of started processes.
// The last line has the result or a problem.
func (a *adminHandler) restore(w http.ResponseWriter, r *http.Request) {
	var (
		s      sender
		in     *backupfile.Reader
		result admin.Restore
	)

	a.position(w)

	say := func(line restoreLine) {
		if s.w == nil {
			s = newSender(w, apiwire.TypeJSONL)
		}

		_ = json.NewEncoder(&s).Encode(&line) // if the client is gone, the context ends
	}

	body, percent := &uploadReader{r.Body, http.NewResponseController(w)}, -1

	o, err := restoreOptions(r)
	if err == nil {
		in, err = backupfile.NewReaderWithin(body, membudget.Of(r.Context()))
	}

	if err == nil {
		result, err = a.o.Backups.Restore(r.Context(), in, o, func(started uint64) {
			if now := int(min(100*started/max(in.Totals.Processes, 1), 100)); now > percent {
				percent = now
				say(restoreLine{Phase: admin.RestoreStarting, Percent: now})
			}
		})
	}

	if errors.Is(err, backupfile.ErrDamaged) || errors.Is(err, backupfile.ErrVersion) {
		err = problem(segue.ErrBadRequest.Code(), "%v", err)
	}

	a.note(r, err)

	switch {
	case err == nil:
		result.Phase, result.Percent = admin.RestoreDone, 100
		say(restoreLine{Restore: result})
	case s.w != nil:
		say(restoreLine{Phase: admin.RestoreStarting, Percent: percent, Problem: new(ProblemOf(err))})
	default:
		_, _ = io.Copy(io.Discard, body) // a client that is still sending would see a reset instead of the answer
		a.fail(w, r, err)

		return
	}

	s.done()
}

type restoreLine struct {
	admin.Restore

	Problem *admin.Problem `json:"problem,omitempty"`
}

func restoreOptions(r *http.Request) (o admin.RestoreOptions, err error) {
	var s admin.RestoreSelection

	flags := map[string]*bool{
		"dry_run": &o.DryRun, "park_unreadable": &o.ParkUnreadable, "accept_losses": &o.AcceptLosses,
		"all": &s.All, "remove_created": &s.RemoveCreated,
	}
	lists := map[string]*[]string{"key": &s.Keys, "prefix": &s.Prefixes, "kind": &s.Kinds}

	parameters, err := url.ParseQuery(r.URL.RawQuery) // ignoring a malformed parameter could widen the selection
	if err != nil {
		return o, badRequest("invalid query: %v", err)
	}

	for name, values := range parameters {
		switch {
		case lists[name] != nil:
			*lists[name], o.Select = values, &s
		case name == "only" && len(values) == 1:
			s.Only, o.Select = admin.RestoreScope(values[0]), &s
		case name == "timers" && len(values) == 1:
			o.Timers = admin.RestoreTimers(values[0])
		case flags[name] == nil || len(values) > 1:
			return o, badRequest("unknown query parameter %q (known: key, prefix, kind; "+
				"and once each: dry_run, park_unreadable, accept_losses, only, timers, all, remove_created)", name)
		default:
			*flags[name], err = strconv.ParseBool(values[0])
			if err != nil {
				return o, badRequest("%q is %q, want true or false", name, values[0])
			}
		}
	}

	if s.All || s.RemoveCreated {
		o.Select = &s
	}

	return o, nil
}

// An uploadReader applies the timeout to each read instead of the whole body.
type uploadReader struct {
	body io.Reader
	rc   *http.ResponseController
}

// Read implements [io.Reader].
func (u *uploadReader) Read(b []byte) (int, error) {
	_ = u.rc.SetReadDeadline(time.Now().Add(bodyTimeout)) // not every ResponseWriter supports deadlines

	n, err := u.body.Read(b)
	if err == nil || errors.Is(err, io.EOF) {
		_ = u.rc.SetReadDeadline(time.Time{})
	}

	return n, err
}
