//go:build scenarios

package stored_test

import (
	"cmp"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

func TestCurrentFilesOpen(t *testing.T) {
	t.Parallel()

	for _, f := range formats {
		t.Run(f.file, func(t *testing.T) {
			t.Parallel()

			path := filepath.Join(cmp.Or(*keep, t.TempDir()), f.file)

			synctest.Test(t, func(t *testing.T) { f.write(t, testcluster.New(t, testcluster.Config{}), path) })
			f.check(t, path)
		})
	}
}
