package doctor

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

// partTimeout limits each request of a survey, so that a hanging request leaves time for the others.
const partTimeout = 10 * time.Second

const forecastFile = "forecast.json"

// Survey is the data collected from a cluster.
type Survey struct {
	now func() time.Time
	c   *admin.Client

	status      admin.Status
	members     []admin.Member
	raft        admin.Raft
	quarantined []admin.Process
	owners      []admin.Owner
	trouble     admin.Trouble
	forecast    admin.LossForecast
	scrapes     []scrape
	parts       []Part // all responses, in request order
}

// Part is one file of a [Bundle].
type Part struct {
	File    string `json:"file"`
	Missing string `json:"missing,omitempty"` // why the file could not be collected

	err     error
	content []byte
}

func (s *Survey) add(file string, content []byte, err error) {
	p := Part{File: file, err: err, content: content}
	if err != nil {
		p.Missing = err.Error()
	}

	s.parts = append(s.parts, p)
}

// fetch makes one request and records its response or error under the given file name.
func fetch[T any](ctx context.Context, s *Survey, file string, ask func(ctx context.Context) (T, error)) T {
	ctx, cancel := context.WithTimeout(ctx, partTimeout)
	defer cancel()

	v, err := ask(ctx)

	var content []byte
	if err == nil {
		content, err = render.EncodeJSON(v, "  ")
	}

	s.add(file, content, err)

	return v
}

// Collect gathers the input of [Diagnose]. It fails only if the cluster's status is unavailable; other failures
// are recorded for [Survey.PrintGaps]. The function now is the local clock, with which the nodes' clocks are
// compared.
func Collect(ctx context.Context, c *admin.Client, now func() time.Time) (*Survey, error) {
	s := &Survey{c: c, now: now}
	s.status = fetch(ctx, s, "status.json", s.c.Status)
	if s.parts[0].err != nil {
		return nil, s.parts[0].err
	}

	s.members = fetch(ctx, s, "members.json", s.c.Members)
	s.raft = fetch(ctx, s, "raft.json", s.c.Raft)
	s.quarantined = fetch(ctx, s, "quarantined.json", s.c.Quarantined)
	s.owners = fetch(ctx, s, "owners.json", func(ctx context.Context) ([]admin.Owner, error) {
		return s.c.Owners(ctx, admin.OwnerFilter{})
	})
	s.trouble = fetch(ctx, s, "trouble.json", s.c.Trouble)
	s.forecast = fetch(ctx, s, forecastFile, s.c.Forecast)
	s.scrapes = s.scrapeAll(ctx, s.members)

	return s, nil
}
