package job_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/job"
)

func TestPanicFailsOnlyTheJob(t *testing.T) {
	t.Parallel()

	var (
		jobs       job.Set[string, int]
		background sync.WaitGroup
		log        strings.Builder
	)

	runner := job.Runner{Background: &background, Log: slog.New(slog.NewTextHandler(&log, nil))}
	j := jobs.Find(t.Context(), runner, "plan", func(context.Context, *job.Job[int]) (int, error) { panic("a bug") })

	<-j.Done

	if _, err := j.Poll(); !errors.Is(err, segue.ErrInternal) || !strings.Contains(log.String(), "a bug") {
		t.Errorf("Poll() = %v with the log %q, want an internal error and the panic", err, log.String())
	}

	j.Cancel(nil)
	background.Wait()
}
