package doctor

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

// Bundle is a set of diagnostic files for a bug report. Its JSON encoding is the archive's manifest.json.
type Bundle struct {
	Made  time.Time     `json:"made"`
	By    admin.Version `json:"by"`   // version of this program
	Node  string        `json:"node"` // the node that was queried
	Files []Part        `json:"files"`
}

// Archive returns the manifest and the collected files as a tar.gz archive.
func (m Bundle) Archive() ([]byte, error) {
	first, err := render.EncodeJSON(m, "  ")
	if err != nil {
		return nil, err
	}

	var buf bytes.Buffer

	z := gzip.NewWriter(&buf)
	t := tar.NewWriter(z)

	for _, p := range append([]Part{{File: "manifest.json", content: first}}, m.Files...) {
		if p.err != nil {
			continue
		}

		h := &tar.Header{Name: path.Join("segue", p.File), Mode: 0o600, Size: int64(len(p.content)), ModTime: m.Made, Format: tar.FormatPAX}
		if err := t.WriteHeader(h); err != nil {
			return nil, fmt.Errorf("pack %s: %w", p.File, err)
		}

		if _, err := t.Write(p.content); err != nil {
			return nil, fmt.Errorf("pack %s: %w", p.File, err)
		}
	}

	if err := errors.Join(t.Close(), z.Close()); err != nil {
		return nil, fmt.Errorf("pack: %w", err)
	}

	return buf.Bytes(), nil
}

// Bundle extends the survey with the cluster's history and returns all its files.
func (s *Survey) Bundle(ctx context.Context) Bundle {
	fetch(ctx, s, "version.json", s.c.Version)
	fetch(ctx, s, "rollouts.json", s.c.Rollouts)
	fetch(ctx, s, "losses.json", s.c.Losses)
	fetch(ctx, s, "events.json", func(ctx context.Context) (events []admin.Event, err error) {
		err = s.c.Events(ctx, admin.EventFilter{}, func(e admin.Event) error {
			events = append(events, e)

			return nil
		})

		return events, err
	})

	if ro := s.status.Rollout; ro != nil && slices.Contains([]admin.Phase{admin.Progressing, admin.Paused, admin.Gating}, ro.Phase) {
		fetch(ctx, s, "plan.json", func(ctx context.Context) (admin.Plan, error) {
			rising := slices.DeleteFunc(slices.Compact(slices.Clone(ro.Stages)), func(percent int) bool { return percent == 0 })

			return s.c.Plan(ctx, admin.PlanRequest{To: ro.To, Stages: rising})
		})
	}

	for _, x := range s.scrapes {
		s.add("metrics/"+strings.ReplaceAll(x.node, "/", "_")+".txt", x.text, x.err)
	}

	return Bundle{Made: s.now().UTC(), By: admin.BuildVersion(), Node: s.status.Node, Files: s.parts}
}
