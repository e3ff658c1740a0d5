package admin

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync"

	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// RestoreOptions configure [Client.Restore].
type RestoreOptions struct {
	// DryRun makes all checks and changes nothing.
	DryRun bool
	// ParkUnreadable restores processes that the cluster's release cannot read as parked ones,
	// instead of refusing the backup.
	ParkUnreadable bool
	// AcceptLosses allows a backup to be restored into an empty cluster even if it is incomplete: it was taken
	// while the cluster had unaccepted losses ([Backup.Losses]).
	AcceptLosses bool
	// Select, if not nil, restores some processes into a running cluster.
	Select *RestoreSelection
	// Timers defaults to [TimersResume].
	Timers RestoreTimers
}

// RestoreTimers says when the timers of restored processes fire.
type RestoreTimers string

// The choices.
const (
	TimersResume   RestoreTimers = "resume"   // after the time that they had left when the backup began
	TimersOriginal RestoreTimers = "original" // at their original times, or at once if those have passed
)

// A RestorePhase is one pass of a restore over all processes.
type RestorePhase string

// The phases, in order. The first two change nothing.
const (
	RestoreVerifying RestorePhase = "verifying" // checksums are verified
	RestoreChecking  RestorePhase = "checking"  // the cluster checks that it can take and read every process
	RestoreStaging   RestorePhase = "staging"   // processes are stored but do not run
	RestoreStarting  RestorePhase = "starting"  // processes begin to serve
	RestoreDone      RestorePhase = "done"
)

// Restore is the progress or the result of a restore.
type Restore struct {
	Phase      RestorePhase `json:"phase"`
	Percent    int          `json:"percent"`    // of the phase
	Resumed    bool         `json:"resumed"`    // an earlier attempt had begun to restore this backup
	Unreadable uint64       `json:"unreadable"` // processes parked because of ParkUnreadable
	// Ended counts the processes whose state and timers are discarded, because a schema.Restart step of the
	// cluster's release declares that their version cannot be converted.
	Ended uint64 `json:"ended,omitempty"`
	// UnreadableMessages counts the processes with a timer, message, dead letter or cached reply that the release
	// cannot read. These items are restored unchanged. UnreadableMessage describes one of them.
	UnreadableMessages uint64 `json:"unreadable_messages,omitempty"`
	UnreadableMessage  string `json:"unreadable_message,omitempty"`
	Backup             Backup `json:"backup,omitzero"` // added by [Client.Restore]
	// Partial is set in the result of a restore with a selection.
	Partial *PartialRestore `json:"partial,omitempty"`
}

// Restore loads a backup into an empty cluster, or selected processes into a running one. Before it
// changes anything, it verifies the backup and has the cluster convert a copy of every process. If it is
// interrupted, call it again with the same arguments. It calls progress, if not nil, whenever the phase or
// percentage changes; calls do not overlap.
//
// The backup is the first size bytes of file, which must not change meanwhile.
func (c *Client) Restore(ctx context.Context, file io.ReaderAt, size int64, o RestoreOptions, progress func(Restore)) (Restore, error) {
	u := &upload{file: file, size: size, progress: progress}
	defer u.close()

	backup, err := VerifyBackup(u.reader(ctx, RestoreVerifying), nil)
	if err != nil {
		return Restore{Phase: RestoreVerifying}, err
	}

	q := url.Values{"park_unreadable": {strconv.FormatBool(o.ParkUnreadable)}}

	if o.Timers != "" {
		q.Set("timers", string(o.Timers))
	}

	if o.Select != nil {
		o.Select.addTo(q)
	} else {
		q.Set("accept_losses", strconv.FormatBool(o.AcceptLosses))
	}

	result, err := c.upload(ctx, u, RestoreChecking, q)
	if checked := result.Partial; err == nil && !o.DryRun {
		result, err = c.upload(ctx, u, RestoreStaging, q)
		if checked != nil && result.Partial != nil {
			result.Partial.Reverted = checked.Reverted
		}
	}

	result.Backup = backup

	return result, err
}

// upload sends the backup once. On an error, the result has the phase that failed.
func (c *Client) upload(ctx context.Context, u *upload, phase RestorePhase, q url.Values) (Restore, error) {
	result := Restore{Phase: phase}
	q.Set("dry_run", strconv.FormatBool(phase == RestoreChecking))

	req, err := c.request(ctx, http.MethodPost, "/v1/restores?"+q.Encode(), u.reader(ctx, phase))
	if err != nil {
		return result, err
	}

	req.ContentLength = u.size
	req.Header.Set("Content-Type", backupfile.MediaType)
	req.Header.Set("Expect", "100-continue") // a refusal of the token or path arrives before the upload

	resp, err := c.http.Do(req)
	if err != nil {
		return result, c.transportError(ctx, err)
	}
	defer resp.Body.Close()

	if resp.Header.Get("Content-Type") == apiwire.TypeJSONL {
		resp.Header.Set("Content-Type", "application/json") // c.read gets one line at a time, which is plain JSON
	}

	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, maxResponse)

	for lines.Scan() {
		var line struct {
			Restore

			Problem *Problem `json:"problem"`
		}

		if err := c.read(resp, lines.Bytes(), &line); err != nil {
			return result, err
		}

		switch {
		case line.Problem != nil:
			return result, &ProblemError{Problem: *line.Problem}
		case line.Phase == RestoreDone:
			return line.Restore, nil
		}

		result = line.Restore
		u.report(result)
	}

	return result, c.transportError(ctx, cmp.Or(lines.Err(), io.ErrUnexpectedEOF))
}

// An upload reads a backup once for each pass of a restore, and reports the progress.
type upload struct {
	file io.ReaderAt
	size int64

	mu       sync.Mutex // guards the fields below: the HTTP transport reads on its own goroutine
	progress func(Restore)
	last     Restore
}

func (u *upload) reader(ctx context.Context, phase RestorePhase) io.Reader {
	in, done := io.NewSectionReader(u.file, 0, u.size), int64(0)

	return readerFunc(func(b []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}

		n, err := in.Read(b)
		done += int64(n)
		if n > 0 {
			u.report(Restore{Phase: phase, Percent: int(100 * done / u.size)})
		}

		return n, err
	})
}

func (u *upload) report(r Restore) {
	u.mu.Lock()
	defer u.mu.Unlock()

	if u.progress != nil && (r.Phase != u.last.Phase || r.Percent != u.last.Percent) {
		u.last = r
		u.progress(r)
	}
}

func (u *upload) close() {
	u.mu.Lock()
	defer u.mu.Unlock()

	u.progress = nil
}

type readerFunc func([]byte) (int, error)

// Read implements [io.Reader].
func (f readerFunc) Read(b []byte) (int, error) { return f(b) }
