package cli

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
)

func TestTimeoutBetweenReconnects(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, _, _ := testApp(nil)
		a.addr, a.timeout = "http://127.0.0.1:1", 1500*time.Millisecond // never dialed

		err := a.resuming(t.Context(), func(_ context.Context, _ *admin.Client, answered func()) error {
			answered()

			return admin.ErrUnreachable
		})
		if exit, ok := errors.AsType[*exitError](err); !ok || exit.code != exitTimeout {
			t.Errorf("resuming() = %#v, want exit code %d", err, exitTimeout)
		}
	})
}
