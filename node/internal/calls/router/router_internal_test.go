package router

import (
	"fmt"
	"io"
	"syscall"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/net/rpc"
)

// An owner that stands still, or whose network fails, did not die of a request. One that closes
// its connections may have.
func TestSilentOwners(t *testing.T) {
	t.Parallel()

	for cause, want := range map[error]bool{rpc.ErrStopped: true, syscall.ETIMEDOUT: true, io.EOF: false, syscall.ECONNRESET: false} {
		if err := fmt.Errorf("%w: %w", segue.ErrOutcomeUnknown, cause); silent(err) != want {
			t.Errorf("silent(%v) = %v, want %v", err, !want, want)
		}
	}
}
