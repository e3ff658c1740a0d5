package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/releasename"
)

// resolveRelease returns the release that an operator means. A release name may include a revision of the
// configuration, as in "1.4.0+cfg.7d4b9c"; "1.4.0" then suffices if only one running release has that version.
// Text that matches no running release is returned unchanged, for the caller to validate.
func (b *Backend) resolveRelease(text string) (string, error) {
	var found []string

	b.Cluster.Table(func(t *ownership.Table) {
		for _, m := range t.Members {
			if m.Hosting && !m.Fenced && releasename.Matches(m.Release, text) {
				found = append(found, m.Release)
			}
		}
	})

	slices.Sort(found)
	found = slices.Compact(found)

	switch {
	case len(found) == 0 || slices.Contains(found, text):
		return text, nil
	case len(found) == 1:
		return found[0], nil
	}

	return "", fmt.Errorf("version %s runs in several configurations; name one of %s: %w",
		text, strings.Join(found, ", "), segue.ErrRefused)
}
