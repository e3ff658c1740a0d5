package admin

import (
	"context"
	"io"
	"net/http"
)

// StoredVersions counts the stored processes by schema version.
type StoredVersions struct {
	Kinds []StoredKind `json:"kinds"` // sorted by name
	// Uncounted is the number of shards that are missing from the counts: they are still being read,
	// are moving, or have one of the Problems.
	Uncounted int      `json:"uncounted_shards"`
	Problems  []string `json:"problems"`
	// AgeMS is the age of the oldest count of any shard. Writes store only the current version, so an outdated
	// count can overstate the processes in old versions, but not understate them.
	AgeMS int64 `json:"age_ms"`
}

// StoredKind describes the stored processes of one kind.
type StoredKind struct {
	Kind string `json:"kind"`
	// Oldest and Head are the range of versions that the running releases support.
	Oldest   uint32          `json:"oldest"`
	Head     uint32          `json:"head"`
	Versions []StoredVersion `json:"versions"` // ascending
	// Needed is the oldest version that a stored process has, or that is the head of a running release. The
	// conversion steps from earlier versions can be removed from the code. It is 0 while shards are uncounted.
	Needed uint32 `json:"needed"`
}

// StoredVersion counts the processes that are stored in one schema version.
type StoredVersion struct {
	Version   uint32 `json:"version"`
	Processes uint64 `json:"processes"`
}

// DefaultRewriteRate is the default of [RewriteRequest].Rate.
const DefaultRewriteRate = 1000

// A RewriteRequest asks for stored processes to be rewritten in the current schema versions.
type RewriteRequest struct {
	Kind string `json:"kind,omitempty"` // default: all
	Rate int    `json:"rate,omitempty"` // processes per second in the whole cluster
}

// Rewrite is the progress of a [RewriteRequest].
type Rewrite struct {
	Shards     int    `json:"shards"`
	ShardsDone int    `json:"shards_done"`
	Rewritten  uint64 `json:"rewritten"`
	// Unreadable counts the processes that keep their version because they are parked. Example is one of them.
	Unreadable uint64 `json:"unreadable"`
	Example    string `json:"example,omitempty"`
	// Problem is the error that stopped the rewrite early. It is set only in the last progress report.
	Problem *Problem `json:"problem,omitempty"`
}

// StoredVersions returns the counts that are available within a few seconds. The owners continue
// counting in the background, so a later call completes them.
func (c *Client) StoredVersions(ctx context.Context) (StoredVersions, error) {
	return fetch[StoredVersions](ctx, c, http.MethodGet, "/v1/versions/stored", nil)
}

// Rewrite stores the processes that have older schema versions again, while they keep serving. It
// calls progress, unless that is nil. Canceling ctx stops it, and another call does the rest.
func (c *Client) Rewrite(ctx context.Context, r RewriteRequest, progress func(Rewrite)) (last Rewrite, _ error) {
	for line, err := range fetchLines[Rewrite](ctx, c, http.MethodPost, "/v1/versions/rewrite", r) {
		switch {
		case err != nil:
			return last, err
		case line.Problem != nil:
			return line, &ProblemError{Problem: *line.Problem}
		case line.ShardsDone == line.Shards:
			return line, nil
		case progress != nil:
			progress(line)
		}

		last = line
	}

	return last, c.transportError(ctx, io.ErrUnexpectedEOF)
}
