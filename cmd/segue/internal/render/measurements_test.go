package render_test

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

func TestMeasurementsText(t *testing.T) {
	t.Parallel()

	text := render.NewPrinter().MeasurementsText(&admin.Rollout{Measurements: &admin.Measurements{
		EntryPoints: []admin.EntryPoint{
			{
				Name: "route GET /a", Status: admin.EntryPassed,
				Old: admin.RouteStats{Requests: 1200, Rejected: 3, P90MS: 2}, New: admin.RouteStats{Requests: 9, Failed: 9},
			},
			{Name: "room.vote", Status: admin.EntryNotJudged},
			{Name: "room.\x1b[2J", Status: admin.EntryNotJudged},
		},
		Resources: &admin.ResourceComparison{New: admin.ResourceUsage{Nodes: 3, HeapBytes: 5 << 20, Goroutines: 400, FileDescriptors: new(uint64(1407)), CPUCores: 0.5}},
	}})

	for _, want := range []string{"GET /a 1,200 requests, 3 rejected, p90 2.00ms 9 requests, 9 failed", "new 3 5.0MiB 400 1,407 0.50", "0 - 0.00", "room.vote"} {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), want) || strings.Contains(text, "\x1b[2J") {
			t.Errorf("the text lacks %q, or has an escape sequence: %q", want, text)
		}
	}
}
