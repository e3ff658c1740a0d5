package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/internal/text/releasename"
)

// resolveRelease returns the release that an operator means. A release name may include a revision of the
// configuration, as in "1.4.0+cfg.7d4b9c"; "1.4.0" then suffices if only one running release has that version.
// Text that matches no running release is returned unchanged, for the caller to validate.
func (b *Backend) resolveRelease(text string) (string, error) {
	return choose(text, b.runningReleases(text))
}

// resolveTarget is like resolveRelease for a release that is to be deployed. Of several builds of a version, that is not the approved one.
func (b *Backend) resolveTarget(text string) (string, error) {
	found := b.runningReleases(text)

	if len(found) > 1 && slices.ContainsFunc(found, releasename.IsRebuilt) {
		b.Cluster.Table(func(t *ownership.Table) {
			approved := rights.Read(t).Approved()
			found = slices.DeleteFunc(found, func(release string) bool { return release == approved })
		})
	}

	return choose(text, found)
}

// runningReleases returns the sorted releases that have a host and match a text.
func (b *Backend) runningReleases(text string) (found []string) {
	b.Cluster.Table(func(t *ownership.Table) {
		for _, m := range t.Members {
			if m.Hosting && !m.Fenced && releasename.Matches(m.Release, text) {
				found = append(found, m.Release)
			}
		}
	})

	slices.Sort(found)

	return slices.Compact(found)
}

func choose(text string, found []string) (string, error) {
	switch {
	case len(found) == 0 || slices.Contains(found, text):
		return text, nil
	case len(found) == 1:
		return found[0], nil
	}

	return "", fmt.Errorf("version %s runs in several configurations; name one of %s: %w",
		text, strings.Join(found, ", "), segue.ErrRefused)
}
