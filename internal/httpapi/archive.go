package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// Archive gives access to the backups that the cluster takes by itself. Its methods may take long, and pass their progress to say.
type Archive interface {
	// List lists the backups.
	List(ctx context.Context) admin.KeptBackups
	// Show returns a process as a backup has it.
	Show(ctx context.Context, r *admin.SavedProcessRequest, say func(string)) (admin.SavedProcess, error)
	// Diff compares a backup with the running processes.
	Diff(ctx context.Context, r *admin.DiffRequest, say func(string)) (admin.Diff, error)
	// Restore restores processes of a backup.
	Restore(ctx context.Context, r *admin.KeptRestoreRequest, say func(string)) (admin.Restore, error)
	// Skip lets the next rollout or restore go ahead without its backup.
	Skip(ctx context.Context) (admin.SkippedBackup, error)
}

// maxSelectionBody limits a request that may list thousands of keys, in bytes.
const maxSelectionBody = 1 << 20

func (a *adminHandler) archiveRoutes() []route {
	const lines = "; the last line has the result or a problem"

	routes := []route{
		readRoute(a, "/v1/backups", "listBackups", "Backups that the cluster keeps, newest first", a.keptBackups),
		archiveRoute(a, "/v1/backups/show", "showSavedProcess", "A process as a kept backup has it"+lines, Archive.Show),
		archiveRoute(a, "/v1/backups/diff", "diffBackup", "Compare a kept backup with the running processes"+lines, Archive.Diff),
		archiveRoute(a, "/v1/backups/restore", "restoreKept", "Restore processes of a kept backup"+lines, Archive.Restore),
		changeRoute(a, "/v1/backups/skip", "skipBackup", "Let the next rollout or restore go ahead without its backup", a.skipBackup),
	}

	for i := 0; i < len(routes) && a.o.Archive == nil; i++ {
		routes[i].handler = noPath
	}

	return routes
}

func (a *adminHandler) keptBackups(r *http.Request) (admin.KeptBackups, error) {
	if err := noQuery(r); err != nil {
		return admin.KeptBackups{}, err
	}

	all := a.o.Archive.List(r.Context())
	all.Backups = list(all.Backups)

	return all, nil
}

func (a *adminHandler) skipBackup(ctx context.Context, _ *inbox[none]) (admin.SkippedBackup, error) {
	return a.o.Archive.Skip(ctx)
}

// An archiveLine is a line of the response to a long operation. One field is set.
type archiveLine[Resp any] struct {
	Progress string         `json:"progress,omitempty"`
	Result   *Resp          `json:"result,omitempty"`
	Problem  *admin.Problem `json:"problem,omitempty"`
}

// archiveRoute is a POST operation that sends its progress until it has a result. An early failure is an ordinary error response.
func archiveRoute[Req, Resp any](
	a *adminHandler, path, id, summary string, run func(Archive, context.Context, *Req, func(string)) (Resp, error),
) route {
	return streamRoute[Req, archiveLine[Resp]](http.MethodPost, path, id, summary, func(w http.ResponseWriter, r *http.Request) {
		var (
			req    Req
			result Resp
			s      sender
		)

		send := func(line *archiveLine[Resp]) {
			if s.w == nil {
				s = newSender(w, apiwire.TypeJSONL)
			}

			_ = json.NewEncoder(&s).Encode(line) // if the client is gone, the context ends
		}

		a.position(w)

		err := errors.Join(noQuery(r), decodeUpTo(w, r, &req, maxSelectionBody))
		if err == nil {
			reporting(r.Context(), func(text string) { send(&archiveLine[Resp]{Progress: text}) }, func(say func(string)) {
				result, err = run(a.o.Archive, r.Context(), &req, say)
			})
		}

		a.note(r, err)

		switch {
		case err == nil:
			send(&archiveLine[Resp]{Result: &result})
		case s.w != nil:
			send(&archiveLine[Resp]{Problem: new(ProblemOf(err))})
		default:
			a.fail(w, r, err)

			return
		}

		s.done()
	})
}

// reporting runs work, and meanwhile passes the latest text that it has said to send, at intervals.
func reporting(ctx context.Context, send func(string), work func(say func(string))) {
	var (
		reporter sync.WaitGroup
		latest   atomic.Pointer[string]
	)

	defer reporter.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	latest.Store(new("working"))
	reporter.Go(func() {
		for clock.Pause(ctx, progressEvery) {
			send(*latest.Load())
		}
	})

	work(func(text string) { latest.Store(&text) })
}
